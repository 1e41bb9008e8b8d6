//! Access control lists, which the standard library can neither set nor read.
//!
//! A new file normally inherits the list of its folder. Outside the user's profile, that often lets
//! every user read it. Users and groups are named by their security identifier (SID), in text form.

use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::os::windows::ffi::OsStrExt as _;
use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle};
use std::path::Path;
use std::ptr::null_mut;
use windows_sys::Win32::Foundation::{
    ERROR_SUCCESS, GENERIC_READ, GENERIC_WRITE, INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidW, ConvertStringSecurityDescriptorToSecurityDescriptorW,
    GetNamedSecurityInfoW, SDDL_REVISION_1, SE_FILE_OBJECT,
};
use windows_sys::Win32::Security::{
    ACCESS_ALLOWED_ACE, ACE_HEADER, ACL, DACL_SECURITY_INFORMATION, GetAce, GetTokenInformation,
    OWNER_SECURITY_INFORMATION, PSID, SECURITY_ATTRIBUTES, SECURITY_MAX_SID_SIZE, TOKEN_QUERY,
    TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CreateDirectoryW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_CREATION_DISPOSITION,
    FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};
use windows_sys::core::BOOL;

pub const SYSTEM: &str = "S-1-5-18";
pub const ADMINISTRATORS: &str = "S-1-5-32-544";
const EVERYONE: &str = "S-1-1-0";

/// The two ordinary types of entries, from `winnt.h`.
const ACCESS_ALLOWED_ACE_TYPE: u8 = 0;
const ACCESS_DENIED_ACE_TYPE: u8 = 1;

/// Who owns a file, and who has any right to it.
#[derive(Debug)]
pub struct Permissions {
    pub owner: String,
    pub allowed: Vec<String>,
}

/// Memory that Windows has allocated for a result. Dropping it frees the memory.
struct Allocation(*mut c_void);

impl Drop for Allocation {
    fn drop(&mut self) {
        // SAFETY: The pointer is null, or from a function whose result needs `LocalFree`.
        unsafe { LocalFree(self.0) };
    }
}

/// Opens a file for reading and writing. If this creates it, it is private from the start.
pub fn open_private_file(path: &Path, disposition: FILE_CREATION_DISPOSITION) -> io::Result<File> {
    let path = wide(path)?;
    let descriptor = private_descriptor()?;

    // SAFETY: The path ends with NUL. It and the descriptor outlive the call.
    let handle = unsafe {
        CreateFileW(
            path.as_ptr(),
            GENERIC_READ | GENERIC_WRITE,
            FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE,
            &attributes(&descriptor),
            disposition,
            FILE_ATTRIBUTE_NORMAL,
            null_mut(),
        )
    };
    if handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::last_os_error());
    }

    // SAFETY: The handle is open, and has no other owner.
    Ok(unsafe { File::from_raw_handle(handle) })
}

pub fn create_private_folder(path: &Path) -> io::Result<()> {
    let path = wide(path)?;
    let descriptor = private_descriptor()?;

    // SAFETY: The path ends with NUL. It and the descriptor outlive the call.
    check(unsafe { CreateDirectoryW(path.as_ptr(), &attributes(&descriptor)) })
}

/// Returns a security descriptor that admits only this user and the system.
fn private_descriptor() -> io::Result<Allocation> {
    let user = current_user()?;
    // The user is the owner (O). The list (D) inherits nothing (P). Each entry allows (A) full
    // access (FA), also to the files (OI) and folders (CI) in a folder.
    let text = wide(format!(
        "O:{user}D:P(A;OICI;FA;;;{user})(A;OICI;FA;;;{SYSTEM})"
    ))?;

    let mut descriptor = Allocation(null_mut());
    // SAFETY: The text ends with NUL, and the size is optional.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &mut descriptor.0,
            null_mut(),
        )
    })?;
    Ok(descriptor)
}

fn attributes(descriptor: &Allocation) -> SECURITY_ATTRIBUTES {
    SECURITY_ATTRIBUTES {
        nLength: size_of::<SECURITY_ATTRIBUTES>() as u32,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    }
}

pub fn permissions(path: &Path) -> io::Result<Permissions> {
    let path = wide(path)?;
    let mut owner = null_mut();
    let mut list = null_mut();
    let mut descriptor = Allocation(null_mut());

    // SAFETY: The path ends with NUL. The parts that are not requested may be null.
    let status = unsafe {
        GetNamedSecurityInfoW(
            path.as_ptr(),
            SE_FILE_OBJECT,
            OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION,
            &mut owner,
            null_mut(),
            &mut list,
            null_mut(),
            &mut descriptor.0,
        )
    };
    if status != ERROR_SUCCESS {
        return Err(io::Error::from_raw_os_error(status as i32));
    }

    // SAFETY: `owner` and `list` are null or point into `descriptor`, which lives until the
    // function ends.
    unsafe {
        Ok(Permissions {
            owner: sid_text(owner)?,
            allowed: allowed_by(list)?,
        })
    }
}

/// Returns the SIDs that have any right. A missing list, or an entry of an unknown type, counts as
/// access for everyone.
///
/// # Safety
/// `list` must be null or valid.
unsafe fn allowed_by(list: *const ACL) -> io::Result<Vec<String>> {
    if list.is_null() {
        return Ok(vec![EVERYONE.to_owned()]);
    }

    let mut allowed = Vec::new();
    // SAFETY: The list is valid. Each entry begins with a header, whose type gives its layout.
    unsafe {
        for index in 0..(*list).AceCount {
            let mut entry = null_mut();
            check(GetAce(list, index.into(), &mut entry))?;

            match (*entry.cast::<ACE_HEADER>()).AceType {
                ACCESS_ALLOWED_ACE_TYPE => {
                    let sid = &raw mut (*entry.cast::<ACCESS_ALLOWED_ACE>()).SidStart;
                    allowed.push(sid_text(sid.cast())?);
                }
                ACCESS_DENIED_ACE_TYPE => {}
                _ => allowed.push(EVERYONE.to_owned()),
            }
        }
    }
    Ok(allowed)
}

pub fn current_user() -> io::Result<String> {
    /// Windows writes the SID after the structure that points to it.
    #[repr(C)]
    struct Buffer {
        token_user: TOKEN_USER,
        sid: [u8; SECURITY_MAX_SID_SIZE as usize],
    }

    let mut token = null_mut();
    // SAFETY: The handle of the current process is always valid.
    check(unsafe { OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &mut token) })?;
    // SAFETY: The handle is open, and has no other owner.
    let token = unsafe { OwnedHandle::from_raw_handle(token) };

    let mut buffer = Buffer {
        token_user: TOKEN_USER::default(),
        sid: [0; _],
    };
    let mut used_bytes = 0;
    // SAFETY: The buffer has the stated size, and the alignment of `TOKEN_USER`.
    check(unsafe {
        GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            (&raw mut buffer).cast(),
            size_of::<Buffer>() as u32,
            &mut used_bytes,
        )
    })?;

    // SAFETY: The SID is in the buffer, which has not moved.
    unsafe { sid_text(buffer.token_user.User.Sid) }
}

/// Returns the text form of a SID. A null SID, as for a file without an owner, counts as everyone.
///
/// # Safety
/// `sid` must be null or valid.
unsafe fn sid_text(sid: PSID) -> io::Result<String> {
    if sid.is_null() {
        return Ok(EVERYONE.to_owned());
    }

    let mut text = null_mut();
    // SAFETY: The SID is valid.
    check(unsafe { ConvertSidToStringSidW(sid, &mut text) })?;
    let _allocation = Allocation(text.cast());

    // SAFETY: The text ends with NUL, and nothing after that is read.
    let units = (0..).map(|index| unsafe { *text.add(index) });
    let units: Vec<u16> = units.take_while(|unit| *unit != 0).collect();
    Ok(String::from_utf16_lossy(&units))
}

/// Encodes a text as UTF-16 that ends with NUL.
fn wide(text: impl AsRef<std::ffi::OsStr>) -> io::Result<Vec<u16>> {
    let mut units: Vec<u16> = text.as_ref().encode_wide().collect();
    if units.contains(&0) {
        return Err(io::ErrorKind::InvalidInput.into());
    }

    units.push(0);
    Ok(units)
}

fn check(has_succeeded: BOOL) -> io::Result<()> {
    if has_succeeded == 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}
