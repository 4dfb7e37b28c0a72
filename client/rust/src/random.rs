//! Request IDs, load balancing choices and jitter.

use std::fmt::Write;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use ring::rand::{SecureRandom, SystemRandom};

use crate::{Error, ErrorKind, Result};

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Returns 128 random bits in hexadecimal.
pub(crate) fn id() -> Result<String> {
    let mut bytes = [0; 16];
    match SystemRandom::new().fill(&mut bytes) {
        Ok(()) => Ok(hex(&bytes)),
        Err(_) => Err(Error::new(ErrorKind::Internal, "the system has no source of randomness")),
    }
}

/// Returns a number in `0.0..1.0` without a system call. Each `RandomState` has new keys.
pub(crate) fn fraction() -> f64 {
    (RandomState::new().hash_one(0u8) >> 11) as f64 / (1u64 << 53) as f64
}

/// Returns the pause after all servers have failed, given the number of earlier pauses.
pub(crate) fn backoff(round: usize) -> Duration {
    Duration::from_millis((100 << round.min(6)).min(5000)).mul_f64(fraction())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_is_spread_below_its_limit() {
        for (round, limit) in [(0, 100), (3, 800), (6, 5000), (usize::MAX, 5000)] {
            let pauses: Vec<_> = (0..500).map(|_| backoff(round).as_millis()).collect();
            assert!(pauses.iter().all(|&p| p <= limit));
            assert!(pauses.iter().any(|&p| p < limit / 4));
            assert!(pauses.iter().any(|&p| p > limit * 3 / 4));
        }
    }
}
