//! The base of all manifest forms: their errors, numbers and schemas.

pub mod number;
pub mod schema;

pub(crate) const NEEDS_KUBERNETES: &str =
    "needs Kubernetes; use kubectl apply, or leave the field out";

pub(crate) type Converted<T> = Result<T, ManifestError>;

/// Why a resource is no run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct ManifestError {
    /// The field, such as `spec.play.openingPlies`.
    pub field: String,
    /// The fault.
    pub problem: String,
}

impl ManifestError {
    pub(crate) fn new(field: &str, problem: impl Into<String>) -> Self {
        Self { field: field.to_owned(), problem: problem.into() }
    }

    pub(crate) fn missing(name: &str) -> Self {
        Self::new("", format!("missing field `{name}`"))
    }
}

/// Prefixes the path of an error with the field around it.
pub(crate) fn inside(outer: &str) -> impl Fn(ManifestError) -> ManifestError {
    move |ManifestError { field, problem }| {
        let dot = if field.is_empty() || field.starts_with('[') { "" } else { "." };
        ManifestError { field: format!("{outer}{dot}{field}"), problem }
    }
}

/// Converts each item. An error names the item's index.
pub(crate) fn convert_list<T, U>(
    field: &str,
    list: impl IntoIterator<Item = T>,
    convert: impl Fn(T) -> Converted<U>,
) -> Converted<Vec<U>> {
    let one = |(at, item)| convert(item).map_err(|it| inside(&format!("{field}[{at}]"))(it));
    list.into_iter().enumerate().map(one).collect()
}

/// Where a manifest is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The controller carries out the fields that the agents lack, such as `image`.
    Kubernetes,
    /// There is no controller, so those fields are refused.
    Agents,
}

impl Target {
    pub(crate) fn needs_controller(self, field: &str, is_set: bool) -> Converted<()> {
        if is_set && self == Self::Agents {
            return Err(ManifestError::new(field, NEEDS_KUBERNETES));
        }
        Ok(())
    }
}
