//! Digests and HMACs whose hash function is chosen by the configuration.

use crate::config::schema_transforms::words;
use hmac::digest::{FixedOutput, Update};
use hmac::{Hmac, KeyInit};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha1::Sha1;
use sha2::{Sha256, Sha384, Sha512};
use std::sync::Arc;

#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Default,
    derive_more::Display,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub(crate) enum Hash {
    Sha1,
    #[default]
    Sha256,
    Sha384,
    Sha512,
}

/// Receives a text piece by piece.
pub(crate) type Sink<'s> = dyn FnMut(&[u8]) + 's;

/// Computes a digest. Its argument is a function that writes the input to a [`Sink`].
type Digest = dyn Fn(&mut dyn FnMut(&mut Sink<'_>)) -> Vec<u8> + Send + Sync;

/// An HMAC that is already initialized with its key. Cloning that state for each request is cheaper
/// than initializing it again.
#[derive(Clone, derive_more::Debug)]
#[debug("MacKey(…)")]
pub(crate) struct MacKey(Arc<Digest>);

impl Hash {
    pub(crate) fn digest(self, bytes: &[u8]) -> Vec<u8> {
        MacKey::without_key(self).digest(bytes)
    }
}

fn new_hmac<M: KeyInit>(key: &[u8]) -> M {
    M::new_from_slice(key).unwrap_or_else(|_| unreachable!("HMAC takes keys of any length"))
}

impl MacKey {
    pub(crate) fn new(hash: Hash, key: &[u8]) -> Self {
        match hash {
            Hash::Sha1 => Self::starting_with(new_hmac::<Hmac<Sha1>>(key)),
            Hash::Sha256 => Self::starting_with(new_hmac::<Hmac<Sha256>>(key)),
            Hash::Sha384 => Self::starting_with(new_hmac::<Hmac<Sha384>>(key)),
            Hash::Sha512 => Self::starting_with(new_hmac::<Hmac<Sha512>>(key)),
        }
    }

    /// Creates a key that computes a plain digest instead of an HMAC.
    pub(crate) fn without_key(hash: Hash) -> Self {
        match hash {
            Hash::Sha1 => Self::starting_with(Sha1::default()),
            Hash::Sha256 => Self::starting_with(Sha256::default()),
            Hash::Sha384 => Self::starting_with(Sha384::default()),
            Hash::Sha512 => Self::starting_with(Sha512::default()),
        }
    }

    /// Wraps the initial state of a hash function in a closure, which hides its type.
    fn starting_with<D: FixedOutput + Update + Clone + Send + Sync + 'static>(start: D) -> Self {
        Self(Arc::new(move |feed| {
            let mut digest = start.clone();
            feed(&mut |bytes| digest.update(bytes));
            digest.finalize_fixed().to_vec()
        }))
    }

    pub(crate) fn digest(&self, bytes: &[u8]) -> Vec<u8> {
        (self.0)(&mut |sink| sink(bytes))
    }

    /// The HMAC of everything that `feed` writes.
    pub(crate) fn digest_stream<E>(
        &self,
        feed: impl Fn(&mut Sink<'_>) -> Result<(), E>,
    ) -> Result<Vec<u8>, E> {
        let mut feed_result = Ok(());
        let digest = (self.0)(&mut |sink| feed_result = feed(sink));
        feed_result.map(|()| digest)
    }
}
