//! The definition of a flag, its validation and its evaluation.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::mem::discriminant;

use ring::digest::{self, SHA256};
use serde::Deserialize;
use serde_json::Value;

use super::Reason;
use super::condition::{Condition, attribute};

const BUCKETS: u64 = 10_000;
const MAX_SAFE_INTEGER: f64 = 9_007_199_254_740_991.0;

/// A valid flag. It deserializes from the JSON of a subscription.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Fields")]
pub struct Definition(Fields);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Fields {
    name: String,
    variants: BTreeMap<String, Value>,
    default_variant: String,
    rules: Vec<Rule>,
    disabled: bool,
}

/// Unknown fields are errors, because ignoring an operator would make a rule match everyone.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Rule {
    name: String,
    when: Vec<Condition>,
    variant: String,
    split: Vec<Share>,
    split_by: String,
    seed: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Share {
    variant: String,
    percent: f64,
}

/// The variant that a [`Definition`] selects for a context.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Selection<'a> {
    /// The value of the variant.
    pub value: &'a Value,
    /// The name of the variant.
    pub variant: &'a str,
    /// Why the variant was selected.
    pub reason: Reason,
    /// The name of the rule that matched, if it has one.
    pub rule: Option<&'a str>,
}

impl Definition {
    /// Selects the variant for a context, which is a JSON object.
    pub fn evaluate(&self, context: &Value) -> Selection<'_> {
        let flag = &self.0;
        let default = |reason| (flag.default_variant.as_str(), reason, "");
        let (variant, reason, rule) = if flag.disabled {
            default(Reason::Disabled)
        } else if flag.rules.is_empty() {
            default(Reason::Static)
        } else {
            let matched = flag.rules.iter().find_map(|rule| {
                let reason = if rule.split.is_empty() { Reason::TargetingMatch } else { Reason::Split };
                Some((rule.select(&flag.name, context)?, reason, rule.name.as_str()))
            });
            matched.unwrap_or(default(Reason::Default))
        };
        Selection { value: &flag.variants[variant], variant, reason, rule: (!rule.is_empty()).then_some(rule) }
    }
}

impl TryFrom<Fields> for Definition {
    type Error = String;

    fn try_from(mut flag: Fields) -> Result<Self, String> {
        let known = |variant: &String| match flag.variants.contains_key(variant) {
            true => Ok(()),
            false => Err(format!("the flag has no variant {variant:?}")),
        };
        known(&flag.default_variant)?;
        for rule in &flag.rules {
            rule.check()?;
            if rule.split.is_empty() {
                known(&rule.variant)?;
            }
            rule.split.iter().try_for_each(|share| known(&share.variant))?;
        }
        let class = |value: &Value| (!value.is_array() && !value.is_object()).then(|| discriminant(value));
        let expected = class(&flag.variants[&flag.default_variant]);
        if flag.variants.values().any(|value| value.is_null() || class(value) != expected) {
            return Err("the variants must be all booleans, all strings, all numbers or all objects and lists".into());
        }
        // A number without a fraction is valid as an integer.
        for value in flag.variants.values_mut().filter(|value| value.is_f64()) {
            if let Some(number) = integer(value) {
                *value = number.into();
            }
        }
        Ok(Self(flag))
    }
}

fn integer(value: &Value) -> Option<i64> {
    value.as_f64().filter(|n| n.fract() == 0.0 && n.abs() <= MAX_SAFE_INTEGER).map(|n| n as i64)
}

impl Share {
    fn buckets(&self) -> u64 {
        (self.percent * 100.0).round() as u64
    }
}

impl Rule {
    fn check(&self) -> Result<(), &'static str> {
        self.when.iter().try_for_each(Condition::check)?;
        let valid = |share: &Share| {
            (0.0..=100.0).contains(&share.percent) && (share.percent * 100.0 - share.buckets() as f64).abs() <= 1e-6
        };
        if self.variant.is_empty() == self.split.is_empty() {
            Err("a rule must have either a variant or a split")
        } else if !self.split.iter().all(valid) {
            Err("a percentage must be between 0 and 100, with at most two decimal places")
        } else if !self.split.is_empty() && self.split.iter().map(Share::buckets).sum::<u64>() != BUCKETS {
            Err("the percentages of a split must add up to 100")
        } else {
            Ok(())
        }
    }

    /// Returns the variant, if the rule matches.
    fn select(&self, flag: &str, context: &Value) -> Option<&str> {
        if !self.when.iter().all(|condition| condition.matches(context)) {
            return None;
        }
        if self.split.is_empty() {
            return Some(&self.variant);
        }
        let key = match attribute(context, if self.split_by.is_empty() { "targetingKey" } else { &self.split_by })? {
            Value::String(key) if !key.is_empty() => Cow::from(key),
            other => integer(other)?.to_string().into(),
        };
        let bucket = bucket(if self.seed.is_empty() { flag } else { &self.seed }, &key);
        let mut end = 0;
        let share = self.split.iter().find(|share| {
            end += share.buckets();
            bucket < end
        });
        Some(&share?.variant)
    }
}

fn bucket(seed: &str, key: &str) -> u64 {
    let mut hash = digest::Context::new(&SHA256);
    [seed, "\0", key].iter().for_each(|part| hash.update(part.as_bytes()));
    let n = hash.finish().as_ref()[..4].iter().fold(0, |n, byte| n << 8 | u64::from(*byte));
    (n * BUCKETS) >> 32
}
