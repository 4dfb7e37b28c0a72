//! Versions in the order of Semantic Versioning 2.0.0.

/// The derived order is that of versions.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    numbers: [u64; 3],
    release: bool,
    prerelease: Vec<Identifier>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Identifier {
    /// The number of digits and the digits, without leading zeros.
    Number(usize, String),
    Text(String),
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|b| b.is_ascii_digit())
}

/// Splits off the identifiers that follow a separator.
fn suffix(text: &str, separator: char) -> Option<(&str, Vec<Identifier>)> {
    let Some((rest, suffix)) = text.split_once(separator) else {
        return Some((text, Vec::new()));
    };
    let identifier = |part: &str| {
        if part.is_empty() || !part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') {
            return None;
        }
        let digits = part.trim_start_matches('0');
        Some(if is_digits(part) {
            Identifier::Number(digits.len(), digits.into())
        } else {
            Identifier::Text(part.into())
        })
    };
    Some((rest, suffix.split('.').map(identifier).collect::<Option<_>>()?))
}

impl Version {
    pub fn parse(text: &str) -> Option<Self> {
        let (text, _build) = suffix(text.strip_prefix('v').unwrap_or(text), '+')?;
        let (text, prerelease) = suffix(text, '-')?;
        let mut numbers = [0; 3];
        for (index, part) in text.split('.').enumerate() {
            *numbers.get_mut(index)? = part.parse().ok().filter(|_| part.len() <= 15 && is_digits(part))?;
        }
        Some(Self { numbers, release: prerelease.is_empty(), prerelease })
    }
}
