//! The checks of a spec that need more than this crate knows.

/// The agent provides these, since the rules of chess and the matching of files lie in crates above this one.
#[derive(Debug, Clone, Copy)]
pub struct Parsers {
    /// Checks the patterns of outputs.
    pub patterns: fn(&[String]) -> Result<(), String>,
    /// Reads a FEN or EPD.
    pub position: fn(text: &str, is_chess960: bool) -> Result<ChessPosition, String>,
}

/// A legal position in its usual spelling.
#[derive(Debug)]
pub struct ChessPosition {
    /// With the move counters.
    pub fen: String,
    /// Without them.
    pub epd: String,
}
