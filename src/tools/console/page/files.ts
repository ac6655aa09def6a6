// Files that the page saves: CSV for spreadsheets, and JSON lines for programs.

import { Failure } from "./ask";
import { button, h, show } from "./dom";
import { problem } from "./page";

/** Spreadsheets take each string for text, whatever it begins with. */
function csvLine(cells: (string | number)[]): string {
    const quote = (value: string): string =>
        '"' + (/^[=+\-@\t\r\n]/.test(value) ? "'" : "") + value.replace(/"/g, '""') + '"';
    return cells.map((cell) => (typeof cell === "number" ? cell : quote(cell))).join(",") + "\r\n";
}

export interface Export<Row> {
    name: string; // of the file, without a suffix
    rows: () => Promise<Row[]>;
    heading: string[];
    cells: (row: Row) => (string | number)[];
    object: (row: Row) => unknown;
}

/** A button for each format. After a failure, which goes to `status`, no file is saved. */
export function saveButtons<Row>(what: Export<Row>, status: HTMLElement): HTMLElement[] {
    const save = async (isCsv: boolean): Promise<void> => {
        buttons.forEach((one) => (one.disabled = true));
        show(status, h("p", { class: "dim", role: "status" }, "Preparing the file \u2026"));
        try {
            const rows = await what.rows();
            const lines = isCsv
                ? [what.heading.join(",") + "\r\n", ...rows.map((row) => csvLine(what.cells(row)))]
                : rows.map((row) => JSON.stringify(what.object(row)) + "\n");
            const type = isCsv ? "text/csv" : "application/x-ndjson";
            const url = URL.createObjectURL(new Blob(lines, { type }));
            h("a", { href: url, download: what.name + (isCsv ? ".csv" : ".jsonl") }).click();
            setTimeout(() => URL.revokeObjectURL(url), 1000);
            show(status);
        } catch (error) {
            show(status, problem(new Failure("Nothing was saved. " + (error as Error).message)));
        }
        buttons.forEach((one) => (one.disabled = false));
    };
    const buttons = [
        button("Save as CSV", () => void save(true)),
        button("Save as JSON", () => void save(false)),
    ];
    return buttons;
}
