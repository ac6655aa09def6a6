// The difference between two texts, by the longest common subsequence of their lines.

export type Line = [mark: " " | "-" | "+", text: string];

const CELLS_MAX = 16e6; // beyond it, the lines between the common ends count as replaced

function marked(mark: Line[0], texts: string[]): Line[] {
    return texts.map((text) => [mark, text]);
}

function align(a: string[], b: string[]): Line[] {
    const lines: Line[] = [];
    let i = 0,
        k = 0;
    if (a.length * b.length <= CELLS_MAX) {
        const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
        for (let x = a.length - 1; x >= 0; x--) {
            for (let y = b.length - 1; y >= 0; y--) {
                const skipped = Math.max(common[x + 1][y], common[x][y + 1]);
                common[x][y] = a[x] === b[y] ? common[x + 1][y + 1] + 1 : skipped;
            }
        }
        while (i < a.length && k < b.length) {
            if (a[i] === b[k]) {
                lines.push([" ", a[i++]]);
                k++;
            } else {
                lines.push(common[i + 1][k] >= common[i][k + 1] ? ["-", a[i++]] : ["+", b[k++]]);
            }
        }
    }
    return lines.concat(marked("-", a.slice(i)), marked("+", b.slice(k)));
}

export function difference(before: string, after: string): Line[] {
    const a = before.split("\n"),
        b = after.split("\n"),
        shorter = Math.min(a.length, b.length);
    let head = 0,
        tail = 0;
    while (head < shorter && a[head] === b[head]) {
        head++;
    }
    while (head + tail < shorter && a[a.length - 1 - tail] === b[b.length - 1 - tail]) {
        tail++;
    }
    return marked(" ", a.slice(0, head)).concat(
        align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
        marked(" ", a.slice(a.length - tail)),
    );
}
