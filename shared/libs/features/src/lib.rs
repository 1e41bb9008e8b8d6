//! This crate has no code. Its `Cargo.toml` selects features of other crates, and says why. The
//! imports keep Cargo from reporting those crates as unused.

use actix_web as _;
use crc32fast as _;
use crypto_bigint as _;
use ecdsa as _;
use ed25519_dalek as _;
use futures_util as _;
use getrandom as _;
use getrandom_0_2 as _;
use hashbrown as _;
use hmac as _;
use idna as _;
use num_traits as _;
use serde as _;
use sha2 as _;
use tokio as _;
use url as _;
use zeroize as _;
