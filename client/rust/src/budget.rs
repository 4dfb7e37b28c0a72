//! Keeps the targets of a stream within the limits of one request.

use std::collections::HashMap;
use std::slice;

use crate::wire::Selector;
use crate::{Error, ErrorKind, Result};

// A target has at most three names, so the limit on all names of a request cannot be reached.
const MAX_TARGETS: isize = 10_000;
const MAX_SIZE: isize = 3 << 20;
const MAX_SAME_NAME: isize = 256;
const MAX_SAME_SERVICE: isize = 32;
const MAX_OVERLAP: isize = 16;
/// An upper bound of what a position adds to the size of a target.
const POSITION_SIZE: isize = 180;

/// Beyond the limits, a server rejects the stream, or a target that it has served so far.
#[derive(Default)]
pub(crate) struct Budget {
    targets: isize,
    size: isize,
    /// The numbers of targets, by `key`.
    names: HashMap<String, isize>,
    prefixes: HashMap<String, isize>,
}

fn key(selector: &Selector, name: &str) -> String {
    format!("{} {name}", selector.kind)
}

impl Budget {
    /// Counts a target, unless that would exceed a limit.
    pub fn add(&mut self, selector: &Selector) -> Result<()> {
        self.count(selector, 1);
        let Some(limit) = self.exceeded(selector) else { return Ok(()) };
        self.remove(selector);
        let message = format!("a client can watch at most {limit}; watch a prefix that covers several targets");
        Err(Error::new(ErrorKind::Exhausted, message))
    }

    pub fn remove(&mut self, selector: &Selector) {
        self.count(selector, -1);
    }

    fn count(&mut self, selector: &Selector, step: isize) {
        self.targets += step;
        self.size += step * (serde_json::to_vec(selector).map_or(0, |json| json.len() as isize) + POSITION_SIZE);
        let (counts, names) = match &selector.names[..] {
            [] => (&mut self.prefixes, slice::from_ref(&selector.prefix)),
            names => (&mut self.names, names),
        };
        for key in names.iter().map(|name| key(selector, name)) {
            let count = counts.remove(&key).unwrap_or(0) + step;
            counts.extend((count > 0).then_some((key, count)));
        }
    }

    fn exceeded(&self, selector: &Selector) -> Option<String> {
        if self.targets > MAX_TARGETS {
            return Some("10,000 targets".into());
        }
        if self.size > MAX_SIZE {
            return Some("as many targets as fit in a request of 3 MiB".into());
        }
        if !selector.names.is_empty() {
            let limit = if selector.kind == "service" { MAX_SAME_SERVICE } else { MAX_SAME_NAME };
            let name = selector.names.iter().find(|name| self.names[&key(selector, name)] > limit)?;
            return Some(format!("{limit} targets with the name {name}"));
        }
        let covering = |prefix: &String| -> isize {
            (0..=prefix.len()).filter_map(|end| self.prefixes.get(prefix.get(..end)?)).sum()
        };
        let added = key(selector, &selector.prefix);
        let crowded = self.prefixes.keys().any(|prefix| prefix.starts_with(&added) && covering(prefix) > MAX_OVERLAP);
        crowded.then(|| format!("{MAX_OVERLAP} prefixes that cover the same name"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_limit_rejects_the_next_target_until_one_is_removed() {
        let check = |fit: usize, selector: fn(usize) -> Selector| {
            let mut budget = Budget::default();
            (0..fit).for_each(|i| budget.add(&selector(i)).unwrap());
            assert_eq!(budget.add(&selector(fit)).unwrap_err().kind, ErrorKind::Exhausted);
            budget.remove(&selector(0));
            budget.add(&selector(fit)).unwrap();
        };
        check(10_000, |i| Selector::name("config", &i.to_string()));
        check(4430, |i| Selector::name("config", &format!("{i:0500}")));
        check(256, |i| Selector { names: vec!["shared".into(), i.to_string()], ..Selector::default() });
        check(32, |i| Selector { tag: i.to_string(), ..Selector::name("service", "web") });
    }
}
