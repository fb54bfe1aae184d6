//! Checks of the fields that several commands have.

use alloc::format;

use crate::command::Refusal;
use crate::machine::invalid;
use crate::time::Span;

/// A text that is neither empty nor too long.
pub(super) fn check_text(field: &str, text: &str, bytes_max: usize) -> Result<(), Refusal> {
    if text.is_empty() || text.len() > bytes_max {
        return Err(invalid(field, format!("must be 1 to {bytes_max} bytes long")));
    }
    Ok(())
}

/// A span within its bounds.
pub(super) fn check_span(field: &str, span: Span, min: Span, max: Span) -> Result<(), Refusal> {
    if span < min || span > max {
        return Err(invalid(field, format!("must be {min} to {max}, not {span}")));
    }
    Ok(())
}
