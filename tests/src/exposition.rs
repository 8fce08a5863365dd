//! A strict parser for the Prometheus text format.

use std::collections::BTreeMap;

/// A metric.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Family {
    /// `counter`, `gauge` or `histogram`.
    pub kind: String,
    /// The help text.
    pub help: String,
    /// Its values.
    pub samples: Vec<Sample>,
}

/// A line with a value.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The family's name, with the suffix `_bucket`, `_sum` or `_count` for histograms.
    pub name: String,
    /// The label values, by label name.
    pub labels: BTreeMap<String, String>,
    /// The value.
    pub value: f64,
}

/// Parses `text`. An error includes the offending line.
pub fn parse(text: &str) -> Result<BTreeMap<String, Family>, String> {
    let mut families: BTreeMap<String, Family> = BTreeMap::new();
    let mut current = String::new();
    for line in text.lines() {
        let line_error = |why: &str| format!("{why}: {line}");
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest
                .split_once(' ')
                .ok_or_else(|| line_error("missing help text"))?;
            let family = Family {
                help: help.to_owned(),
                ..Family::default()
            };
            if families.insert(name.to_owned(), family).is_some() {
                return Err(line_error("duplicate family"));
            }
            current = name.to_owned();
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').ok_or_else(|| line_error("missing type"))?;
            let family = families.get_mut(name).filter(|_| name == current);
            let family = family.ok_or_else(|| line_error("TYPE line without a preceding HELP line"))?;
            kind.clone_into(&mut family.kind);
        } else {
            let sample = sample(line).map_err(|why| line_error(&why))?;
            let family = families
                .get_mut(&current)
                .ok_or_else(|| line_error("sample without a family"))?;
            let suffix = sample.name.strip_prefix(&current);
            let fits = match family.kind.as_str() {
                "counter" | "gauge" => suffix == Some(""),
                "histogram" => matches!(suffix, Some("_bucket" | "_sum" | "_count")),
                _ => false,
            };
            if !fits
                || family
                    .samples
                    .iter()
                    .any(|other| other.name == sample.name && other.labels == sample.labels)
            {
                return Err(line_error("sample is a duplicate or belongs to another family"));
            }
            family.samples.push(sample);
        }
    }
    Ok(families)
}

fn sample(line: &str) -> Result<Sample, String> {
    let (series, value) = line.rsplit_once(' ').ok_or("missing value")?;
    let value: f64 = value
        .replace("+Inf", "inf")
        .parse()
        .map_err(|_| "value is not a number")?;
    let (name, labels) = match series.split_once('{') {
        Some((name, labels)) => (name, labels.strip_suffix('}').ok_or("unclosed brace")?),
        None => (series, ""),
    };
    let is_name = |text: &str| {
        let mut bytes = text.bytes();
        bytes.next().is_some_and(|byte| byte.is_ascii_lowercase())
            && bytes.all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    };
    if !is_name(name) {
        return Err("malformed name".into());
    }
    let mut found = BTreeMap::new();
    // None of Eunoe's labels contains a quote, a comma or a backslash.
    for label in labels.split(',').filter(|label| !label.is_empty()) {
        let (label, value) = label.split_once('=').ok_or("label without a value")?;
        let value = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        let value = value
            .filter(|value| !value.contains(['"', '\\']))
            .ok_or("malformed label")?;
        if !is_name(label) || found.insert(label.to_owned(), value.to_owned()).is_some() {
            return Err("malformed or duplicate label".into());
        }
    }
    Ok(Sample {
        name: name.to_owned(),
        labels: found,
        value,
    })
}

impl Family {
    /// The sum of the values of `name` whose labels include these.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        let has = |sample: &&Sample| {
            sample.name == name
                && labels
                    .iter()
                    .all(|(label, value)| sample.labels.get(*label).is_some_and(|found| found == value))
        };
        self.samples.iter().filter(has).map(|sample| sample.value).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "# HELP a_total What it is\n# TYPE a_total counter\na_total{code=\"OK\",method=\"a.B/C\"} 3\na_total 1.5\n\
        # HELP b B\n# TYPE b histogram\nb_bucket{le=\"+Inf\"} 2\nb_sum 0.5\nb_count 2\n";

    #[test]
    fn valid_text_is_parsed() {
        let families = parse(GOOD).unwrap();
        assert_eq!(families["a_total"].sum("a_total", &[("code", "OK")]), 3.0);
        assert_eq!(families["a_total"].sum("a_total", &[]), 4.5);
        assert_eq!(families["b"].samples.len(), 3);
    }

    #[test]
    fn malformed_line_is_rejected() {
        for (from, to) in [
            ("# TYPE a_total counter\n", ""),
            ("a_total 1.5", "other 1.5"),
            ("a_total 1.5", "a_total one"),
            ("a_total 1.5", "a_total"),
            ("a_total 1.5", "a_total{code=\"OK\",method=\"a.B/C\"} 4"),
            ("code=\"OK\"", "code=OK"),
            ("code=\"OK\"", "Code=\"OK\""),
            ("b_sum", "b_total"),
            ("# HELP b B", "# HELP a_total B"),
        ] {
            assert!(GOOD.contains(from));
            assert!(parse(&GOOD.replacen(from, to, 1)).is_err(), "{from} -> {to}");
        }
    }
}
