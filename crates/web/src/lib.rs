//! The pages that agents show to browsers: HTML and SVG, made from the types of the wire.
//!
//! These are pure functions. The time and the age of the data are arguments, and each page says them. A page is its answer
//! and a list of parts, and one template writes them all. Pages have no inline style or script and nothing from other
//! sites, so a browser can be told to refuse all of these.
//!
//! All names and errors come from strangers. The templates escape every value that they print.

mod figures;
mod frame;
pub mod pages;
mod parts;
mod picture;
pub mod survey;

pub use frame::{Made, Page, with_root};
pub use parts::chart::Chart;

const STYLE: &str = include_str!("../assets/app.css");

/// The name, the type and the content of each file under `/ui/assets/`.
pub const ASSETS: [(&str, &str, &str); 3] = [
    ("app.css", "text/css; charset=utf-8", STYLE),
    ("live.js", "text/javascript; charset=utf-8", include_str!("../assets/live.js")),
    (
        "htmx-4.0.1.min.js",
        "text/javascript; charset=utf-8",
        include_str!("../assets/htmx-4.0.1.min.js"),
    ),
];

#[cfg(test)]
mod tests;
