//! Positions as text: FEN and EPD, with castling rights as in X-FEN or Shredder-FEN.

use cozy_chess::{Board, Color, FenParseError, File, Piece, Rank, get_king_moves};
use ringrift_wire::rules::Variant;

/// Reads a FEN, or a line of EPD.
pub(super) fn read(text: &str, variant: Variant) -> Result<Board, String> {
    let board = parse(text, variant)?;
    // The library accepts this, and panics after one king has taken the other.
    if get_king_moves(board.king(Color::White)).has(board.king(Color::Black)) {
        return Err("its kings stand next to each other".to_owned());
    }
    Ok(board)
}

fn parse(text: &str, variant: Variant) -> Result<Board, String> {
    let words = text.split(|it: char| it.is_whitespace() || it == ';');
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    let [pieces, side, castling, en_passant, rest @ ..] = words.as_slice() else {
        return Err("it has fewer than four fields".to_owned());
    };
    if pieces.split('/').count() != Rank::NUM {
        return Err("it does not have eight ranks".to_owned());
    }
    let counter = |place: usize, opcode: &str| {
        let of_fen = rest.iter().map_while(|word| word.parse::<u32>().ok()).nth(place);
        of_fen.or_else(|| rest.iter().skip_while(|word| **word != opcode).nth(1)?.parse().ok())
    };
    let plies = counter(0, "hmvc").unwrap_or(0);
    // Many programs write 0 for an unknown move number.
    let number = counter(1, "fmvn").unwrap_or(1).max(1);
    let with = |castling: &str| {
        Board::from_fen(&format!("{pieces} {side} {castling} {en_passant} {plies} {number}"), true)
            .map_err(|error| error.to_string())
    };
    // Books have millions of positions, and most need no second reading to find their rooks.
    let is_chess960 = variant == Variant::Chess960;
    let whole = format!("{pieces} {side} {castling} {en_passant} {plies} {number}");
    if let Ok(board) = Board::from_fen(&whole, is_chess960)
        && (is_chess960 || has_standard_castling(&board))
    {
        return Ok(board);
    }
    let bare = with("-")?;
    let files: Option<String> = castling.chars().map(|right| rook_file(&bare, right)).collect();
    let board = with(&files.ok_or_else(|| FenParseError::InvalidCastlingRights.to_string())?)?;
    if variant == Variant::Standard && !has_standard_castling(&board) {
        return Err("its castling rights are those of Chess960; use --variant chess960".to_owned());
    }
    Ok(board)
}

/// Chess960 names the rooks' files, which is never ambiguous.
pub(super) fn write(board: &Board, variant: Variant) -> String {
    match variant {
        Variant::Standard => board.to_string(),
        Variant::Chess960 => format!("{board:#}"),
    }
}

/// A castling right as in Shredder-FEN. `K` and `Q` stand for the outermost rook on their side of the king.
fn rook_file(board: &Board, right: char) -> Option<char> {
    let side = if right.is_ascii_uppercase() { Color::White } else { Color::Black };
    let rooks = board.colored_pieces(side, Piece::Rook) & Rank::First.relative_to(side).bitboard();
    let files = rooks.into_iter().map(|rook| rook.file());
    let king = board.king(side).file();
    let file = char::from(match right {
        'K' | 'k' => files.filter(|file| *file > king).max()?,
        'Q' | 'q' => files.filter(|file| *file < king).min()?,
        _ => return Some(right),
    });
    Some(if side == Color::White { file.to_ascii_uppercase() } else { file })
}

fn has_standard_castling(board: &Board) -> bool {
    Color::ALL.into_iter().all(|side| {
        let rights = board.castle_rights(side);
        let king = board.king(side).file();
        rights.short.is_none_or(|rook| (king, rook) == (File::E, File::H))
            && rights.long.is_none_or(|rook| (king, rook) == (File::E, File::A))
    })
}
