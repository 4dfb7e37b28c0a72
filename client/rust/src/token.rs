//! The bearer token, which is read again for each request.

use std::fs::File;
use std::io::Read;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use crate::{Error, Result};

const MAX_TOKEN: usize = 32 << 10;

pub(crate) enum Token {
    Fixed(String),
    File(PathBuf),
    Function(Box<dyn Fn() -> Result<String, String> + Send + Sync>),
}

impl Token {
    pub fn read(&self) -> Result<String> {
        let text = match self {
            Self::Fixed(token) => token.clone(),
            Self::File(path) => {
                let mut text = String::new();
                File::open(path)
                    .and_then(|file| file.take(2 * MAX_TOKEN as u64).read_to_string(&mut text))
                    .map_err(|e| Error::invalid(format!("cannot read the token file {path:?}: {e}")))?;
                text
            }
            Self::Function(function) => catch_unwind(AssertUnwindSafe(function))
                .unwrap_or_else(|_| Err("it panicked".into()))
                .map_err(|e| Error::invalid(format!("the token function failed: {e}")))?,
        };
        let token = text.trim_start_matches('\u{feff}').trim();
        if token.is_empty() {
            Err(Error::invalid("the token is empty"))
        } else if token.len() > MAX_TOKEN {
            Err(Error::invalid("the token is larger than 32 KiB"))
        } else if !token.bytes().all(|b| b.is_ascii_graphic()) {
            Err(Error::invalid("the token must be one word of printable ASCII characters"))
        } else {
            Ok(token.to_owned())
        }
    }
}
