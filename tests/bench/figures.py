"""How the benchmark prints and compares the figures of its repeats."""
import statistics


def show_number(value):
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def spread(values, factor=1):
    values = [v * factor for v in values]
    return " / ".join(show_number(v) for v in (min(values), statistics.median(values), max(values)))


def ratio(ours, theirs, more_is_better):
    """How many times better ours are, as the median over the repeats; 0: not known."""
    ratios = [a / b if more_is_better else b / a for a, b in zip(ours, theirs) if a > 0 and b > 0]
    return statistics.median(ratios) if ratios else 0


def show_mark(mark, median, more_is_better):
    if mark is None:
        return ""
    met = median >= mark if more_is_better else median <= mark
    return f"{'>=' if more_is_better else '<='}{show_number(mark)} {'met' if met else 'MISSED'}"
