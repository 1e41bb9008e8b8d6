//! Flattens JSON bodies into pairs of a field and a value. The elements of a list count as values
//! of the list's own field, so `items[0].id` and `items[1].id` are both in `items.id`.

use hooks_filter::{Json, MAX_PATH_BYTES, Node};
use std::borrow::Cow;
use std::collections::HashMap;

// If a body exceeds one of these limits or `MAX_PATH_BYTES`, only its size is compared. For scale,
// a pull request event from GitHub has about 700 values.
const MAX_DEPTH: usize = 64;
const MAX_VALUES_PER_BODY: usize = 5_000;
const MAX_FIELDS: usize = 20_000;

/// A field's position in [`Fields`].
pub type FieldId = usize;
/// The body as a whole.
pub const BODY: FieldId = 0;

/// Identifies a field by its parent field and its own name.
type Member<'a> = (FieldId, Cow<'a, [u8]>);

/// The fields of all bodies that have been flattened so far.
pub struct Fields<'a> {
    /// The parent and name of each field, at index `id - 1`, because [`BODY`] has neither.
    members: Vec<Member<'a>>,
    /// For each field, the length of what precedes a member's name in its path, such as `data.`.
    prefix_bytes: Vec<usize>,
    /// The id of each field. None for a field that holds a credential.
    ids: HashMap<Member<'a>, Option<FieldId>>,
    is_credential: &'a dyn Fn(&str) -> bool,
}

impl<'a> Fields<'a> {
    pub fn new(is_credential: &'a dyn Fn(&str) -> bool) -> Self {
        Self {
            members: Vec::new(),
            prefix_bytes: vec![0],
            ids: HashMap::new(),
            is_credential,
        }
    }

    /// All values of a body, except for credentials. None if the body is beyond a limit.
    pub fn values(&mut self, body: &'a Json) -> Option<Vec<(FieldId, Node<'a>)>> {
        if body.depth > MAX_DEPTH {
            return None;
        }

        let mut values = vec![(BODY, body.root())];
        let mut next = 0;
        while let Some(&(field, node)) = values.get(next) {
            values.extend(
                node.elements()
                    .take(MAX_VALUES_PER_BODY)
                    .map(|element| (field, element)),
            );
            for (name, value) in node.members() {
                if self.prefix_bytes[field] + name.len() > MAX_PATH_BYTES {
                    return None;
                }
                if let Some(member_field) = self.id((field, name)) {
                    values.push((member_field, value));
                }
                if self.ids.len() > MAX_FIELDS {
                    return None;
                }
            }

            if values.len() > MAX_VALUES_PER_BODY {
                return None;
            }
            next += 1;
        }
        Some(values)
    }

    fn id(&mut self, member: Member<'a>) -> Option<FieldId> {
        if let Some(id) = self.ids.get(&member) {
            return *id;
        }

        let mut id = None;
        if !(self.is_credential)(&String::from_utf8_lossy(&member.1)) {
            let (parent, name) = &member;
            let prefix_bytes = self.prefix_bytes[*parent] + name.len() + ".".len();
            self.prefix_bytes.push(prefix_bytes);
            self.members.push(member.clone());
            id = Some(self.members.len());
        }
        self.ids.insert(member, id);
        id
    }

    /// The names that lead to a field.
    pub fn path(&self, mut field: FieldId) -> Vec<Cow<'_, str>> {
        let mut names = Vec::new();
        while field != BODY {
            let (parent, name) = &self.members[field - 1];
            names.push(String::from_utf8_lossy(name));
            field = *parent;
        }
        names.reverse();
        names
    }

    /// The fields that contain this one, without [`BODY`].
    pub fn parents(&self, field: FieldId) -> impl Iterator<Item = FieldId> {
        let parent = |field: &FieldId| Some(self.members[field.checked_sub(1)?].0);
        std::iter::successors(parent(&field), parent).filter(|field| *field != BODY)
    }
}
