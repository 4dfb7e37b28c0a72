//! The conditions of targeting rules.

use std::slice;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::version::Version;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Condition {
    attribute: String,
    r#in: Vec<Value>,
    not_in: Vec<Value>,
    starts_with: Vec<String>,
    ends_with: Vec<String>,
    contains: Vec<String>,
    at_least: Option<f64>,
    less_than: Option<f64>,
    #[serde(deserialize_with = "version")]
    version_at_least: Option<Version>,
    #[serde(deserialize_with = "version")]
    version_less_than: Option<Version>,
    exists: Option<bool>,
}

fn version<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Version>, D::Error> {
    match String::deserialize(from)?.as_str() {
        "" => Ok(None),
        text => Version::parse(text).map(Some).ok_or_else(|| D::Error::custom(format!("{text:?} is not a version"))),
    }
}

/// Looks up an attribute as a key, and then as a path. Null does not exist.
pub(super) fn attribute<'a>(context: &'a Value, name: &str) -> Option<&'a Value> {
    let found = context.get(name).or_else(|| name.split('.').try_fold(context, |value, key| value.get(key)));
    found.filter(|value| !value.is_null())
}

fn equal(a: &Value, b: &Value) -> bool {
    if a.is_number() { a.as_f64() == b.as_f64() } else { a == b }
}

impl Condition {
    pub fn check(&self) -> Result<(), &'static str> {
        if self.attribute.is_empty() {
            return Err("a condition has no attribute");
        }
        if self.exists.is_none() && !self.tests_value() {
            return Err("a condition has no operator");
        }
        let scalar = |value: &Value| value.is_string() || value.is_number() || value.is_boolean();
        if !self.r#in.iter().chain(&self.not_in).all(scalar) {
            return Err("in and not_in accept only strings, numbers and booleans");
        }
        Ok(())
    }

    /// Reports whether any operator other than `exists` is set.
    fn tests_value(&self) -> bool {
        [&self.r#in, &self.not_in].iter().any(|values| !values.is_empty())
            || [&self.starts_with, &self.ends_with, &self.contains].iter().any(|texts| !texts.is_empty())
            || self.at_least.or(self.less_than).is_some()
            || self.version_at_least.is_some()
            || self.version_less_than.is_some()
    }

    pub fn matches(&self, context: &Value) -> bool {
        let Some(value) = attribute(context, &self.attribute) else {
            return self.exists == Some(false) && !self.tests_value();
        };
        let items = value.as_array().map_or(slice::from_ref(value), Vec::as_slice);
        let strings = || items.iter().filter_map(Value::as_str);
        let numbers = || items.iter().filter_map(Value::as_f64);
        let versions = || strings().filter_map(Version::parse);
        let member = |set: &[Value]| items.iter().any(|item| set.iter().any(|value| equal(item, value)));
        let text = |parts: &[String], test: fn(&str, &str) -> bool| {
            parts.is_empty() || strings().any(|item| parts.iter().any(|part| test(item, part)))
        };
        self.exists != Some(false)
            && (self.r#in.is_empty() || member(&self.r#in))
            && !member(&self.not_in)
            && text(&self.starts_with, |item, part| item.starts_with(part))
            && text(&self.ends_with, |item, part| item.ends_with(part))
            && text(&self.contains, |item, part| item.contains(part))
            && self.at_least.is_none_or(|limit| numbers().any(|n| n >= limit))
            && self.less_than.is_none_or(|limit| numbers().any(|n| n < limit))
            && self.version_at_least.as_ref().is_none_or(|limit| versions().any(|v| v >= *limit))
            && self.version_less_than.as_ref().is_none_or(|limit| versions().any(|v| v < *limit))
    }
}
