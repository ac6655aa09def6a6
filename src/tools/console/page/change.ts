// Changes: a dialog that asks for what is needed, shows what will happen and the command that does
// it, and then does it.

import { act, ask, connection, Failure } from "./ask";
import { button, Child, h, show, written } from "./dom";
import { number, inUnits, toTime, zone } from "./format";
import { numbers, table, texts } from "./list";

export interface Field {
    name: string;
    label: string;
    value?: string;
    hint?: string;
    kind?: "text" | "number" | "area" | "check" | "position";
    rows?: number; // of an area
    choices?: [string, string][]; // value, text
    optional?: boolean;
}

export interface Change {
    title: string;
    text?: string; // what it means
    doing: string; // the button that does it: "Delete topic"
    fields?: Field[];
    words: (values: { [name: string]: string }) => string[];
    shown?: (values: { [name: string]: string }) => string; // the command, if it is another one
    upload?: (values: { [name: string]: string }) => string; // the content of the command's file
    plan?: boolean; // the command can show what it would do
    // Compares the previewed plan with a new plan before the change, and throws if it is outdated.
    recheck?: (previewed: Row[], current: Row[], values: { [name: string]: string }) => void;
    yes?: boolean; // it asks otherwise
    danger?: string; // the name that has to be typed; the text or the plan says what is lost
    result?: boolean; // what it answers has to be read, like a new password
    done?: (values: { [name: string]: string }) => void;
}

export type Row = { [column: string]: unknown };

const ROWS_SHOWN = 100; // of a plan

function text(value: unknown): string {
    return value === null || value === undefined
        ? "\u2013"
        : Array.isArray(value)
          ? value.join(", ")
          : String(value);
}

/** The rows that a command has printed, with a table for each set of columns. */
export function answer(rows: Row[]): HTMLElement {
    const cell = (row: Row, name: string): string =>
        typeof row.setting === "string" && typeof row[name] === "string" && name !== "topic"
            ? inUnits(row.setting, String(row[name]))
            : text(row[name]);
    const names = (row: Row): string => Object.keys(row).join();
    const end = rows.findIndex((row) => names(row) !== names(rows[0]));
    if (end > 0) {
        return h("div", null, answer(rows.slice(0, end)), answer(rows.slice(end)));
    }
    const columns = Object.keys(rows[0] ?? {}).map((name) => {
        const title = name.replace(/_/g, " ");
        return rows.every((row) => typeof row[name] === "number")
            ? numbers(title, (row: Row) => Number(row[name]), String)
            : texts(title, (row: Row) => cell(row, name));
    });
    return h(
        "div",
        null,
        table("Answer", columns, rows.slice(0, ROWS_SHOWN)),
        rows.length > ROWS_SHOWN && h("p", null, `and ${number(rows.length - ROWS_SHOWN)} more`),
    );
}

/** The same dialog, with other initial values. */
export function prefilled(what: Change, values: { [name: string]: string }): Change {
    const fields = what.fields?.map((one) => ({ ...one, value: values[one.name] ?? one.value }));
    return { ...what, fields };
}

function input(field: Field): HTMLElement {
    const common = {
        name: field.name,
        id: "field-" + field.name,
        required: !field.optional,
        autocomplete: "off",
        spellcheck: "false",
    };
    if (field.choices) {
        return h(
            "select",
            common,
            field.choices.map(([value, label]) =>
                h("option", { value, selected: value === field.value }, label),
            ),
        );
    }
    if (field.kind === "area") {
        return h("textarea", { ...common, rows: field.rows ?? 3 }, field.value ?? "");
    }
    if (field.kind === "check") {
        const checked = Boolean(field.value);
        return h("input", { ...common, type: "checkbox", required: false, checked });
    }
    return h("input", {
        ...common,
        type: field.kind === "number" ? "number" : "text",
        value: field.value ?? "",
        min: field.kind === "number" ? 1 : null,
    });
}

/** Adds the zone of the page to a date or a time of day, which chronikctl would take as UTC. */
function zoned(position: string): string {
    const [, partition, time] = /^(\d+=|)@?(\d+[-:].*)$/.exec(position) ?? [];
    if (time && Number.isNaN(toTime(time))) {
        throw new Failure(`${time} is not a time. Write -15m, 10:30 or 2026-12-21 10:30.`);
    }
    return time ? partition + new Date(toTime(time)).toISOString() : position;
}

function hint(field: Field): Child {
    const times = field.kind === "position" ? ` Times are in ${zone()}.` : "";
    return field.hint && h("small", null, field.hint + times);
}

function read(form: HTMLFormElement, fields: Field[]): { [name: string]: string } {
    const values: { [name: string]: string } = {};
    new FormData(form).forEach((value, name) => {
        const isPosition = fields.some((one) => one.name === name && one.kind === "position");
        values[name] = isPosition ? zoned(String(value).trim()) : String(value).trim();
    });
    return values;
}

/** The lines that a command has printed on standard error. */
export function notes(said: string): Child {
    const kind = (line: string): string | null => (line.startsWith("warning: ") ? "bad" : null);
    return said.match(/.+/g)?.map((line) => h("p", { class: kind(line) }, written(line)));
}

/** The command with one more flag: the words behind "--" are names. */
function withFlag(words: string[], flag: string): string[] {
    const names = words.indexOf("--");
    return names < 0 ? [...words, flag] : [...words.slice(0, names), flag, ...words.slice(names)];
}

export function change(what: Change): void {
    const preview = h("div", { class: "preview", "aria-live": "polite" });
    const confirm = h("input", { "aria-label": "Confirmation", autocomplete: "off" });
    const go = h("button", { type: "submit", class: what.danger ? "danger" : "main" });
    const form = h("form", { method: "dialog" });
    const dialog = h("dialog", { class: "change" }, form);
    let ready: string[] | null = null; // what has been shown, and may be done
    let values: { [name: string]: string } = {};
    let previewed: Row[] = [];

    const close = (): void => {
        dialog.close();
    };
    const refuse = (error: unknown): void => {
        if (!(error instanceof Failure)) {
            throw error;
        }
        show(preview, h("p", { class: "bad" }, written(error.message)));
    };
    const label = (): void => {
        go.textContent = ready ? what.doing : "Preview";
        go.disabled = Boolean(
            ready && ((what.danger && confirm.value !== what.danger) || connection.readsOnly),
        );
    };
    const withUpload = (words: string[]): string[] =>
        what.upload ? ["upload", what.upload(values), ...words] : words;
    const look = async (): Promise<void> => {
        values = read(form, what.fields ?? []);
        const words = what.words(values);
        let said = "";
        const rows = what.plan
            ? await act<Row>(withUpload(withFlag(words, "--plan")), (text) => (said = text))
            : [];
        const whole = what.yes ? withFlag(words, "--yes") : words;
        const [[line, meaning]] = what.shown
            ? [[what.shown(values), ""]]
            : await act<[string, string]>(["preview", ...whole]);
        ready = words;
        previewed = rows;
        show(
            preview,
            rows.length > 0 ? answer(rows) : null,
            notes(said),
            h("p", { class: "command", title: meaning }, line),
            connection.readsOnly
                ? h("p", null, "This console was started with --read-only.")
                : null,
            what.danger
                ? h(
                      "label",
                      null,
                      "Type ",
                      h("strong", null, written(what.danger)),
                      " to confirm.",
                      confirm,
                  )
                : null,
        );
        label();
        (what.danger ? confirm : go).focus();
    };
    const make = async (words: string[]): Promise<void> => {
        go.textContent = "Working \u2026";
        if (what.recheck) {
            what.recheck(previewed, await act<Row>(withUpload(withFlag(words, "--plan"))), values);
        }
        let said = "";
        const whole = withUpload(what.yes ? withFlag(words, "--yes") : words);
        const rows = await act<Row>(whole, (text) => (said = text));
        what.done?.(values);
        if (what.result) {
            show(
                form,
                h("h2", null, what.title),
                h("div", { class: "preview" }, answer(rows), notes(said)),
                h("footer", null, button("Close", close, { class: "main" })),
            );
        } else {
            close();
        }
    };
    form.addEventListener("submit", async (event) => {
        event.preventDefault();
        go.disabled = true;
        try {
            await (ready ? make(ready) : look());
        } catch (error) {
            ready = null;
            refuse(error);
        }
        label();
    });
    form.addEventListener("keydown", (event) => {
        const isChoice = event.target instanceof HTMLSelectElement;
        if (event.key === "Enter" && (event.ctrlKey || isChoice) && !go.disabled) {
            event.preventDefault();
            form.requestSubmit(go);
        }
    });
    confirm.addEventListener("input", label);
    form.addEventListener("input", (event) => {
        if (event.target !== confirm && ready) {
            ready = null;
            show(preview);
            label();
        }
    });
    show(
        form,
        h("h2", null, written(what.title)),
        what.text ? h("p", null, what.text) : null,
        (what.fields ?? []).map((field) =>
            h(
                "label",
                { class: field.kind === "check" ? "check" : null },
                h("span", null, field.label),
                input(field),
                hint(field),
            ),
        ),
        preview,
        h("footer", null, button("Cancel", close), go),
    );
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    label();
    dialog.showModal();
    form.querySelector<HTMLInputElement>("input:not([type=checkbox]), textarea")?.select();
    if (!what.fields) {
        void look().catch(refuse);
    }
}

const known = new Map<string, Promise<Row[]>>();

/** Caches an answer for as long as the page is open: for what depends on chronikctl alone. */
export function once(words: string[]): Promise<Row[]> {
    const name = words.join(" ");
    const rows = known.get(name) ?? ask<Row>(words);
    known.set(name, rows);
    return rows;
}
