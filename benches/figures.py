"""Formats measurements for the pages."""


def rounded(value: float) -> str:
    """Two significant digits, since runs of the same code differ by a tenth or more."""
    scientific = f"{value:.1e}"
    decimals = max(0, 1 - int(scientific.partition("e")[2])) if value else 0
    return f"{float(scientific):,.{decimals}f}"
