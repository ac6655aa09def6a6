// The audit trail: a search, whose conditions are part of the address, and its export.

import { act, Failure } from "./ask";
import { Child, h, show, written } from "./dom";
import { saveButtons } from "./files";
import { plural, toTime, when, zone } from "./format";
import { Column, empty, table } from "./list";
import { address, badge, header, Page, problem, withQuery } from "./page";

/** A row of `chronikctl events --json`. */
type AuditEvent = { [field: string]: string | number | null };

const SHOWN = 200;
const FILTERS = ["User", "Resource", "Action", "Outcome", "Since", "Until"];
const EXPORTED = (
    "id time kind principal address client listener node " +
    "action resource_type resource outcome count details"
).split(" ");

/** A column of the fields, with the field `below` as a second line. */
function column(title: string, fields: string[], below: string): Column<AuditEvent> {
    const order = (event: AuditEvent): string => fields.map((name) => event[name] ?? "").join(" ");
    const cell = (event: AuditEvent): Child => [
        written(order(event)),
        h("div", { class: "dim" }, written(String(event[below] ?? ""))),
    ];
    return { title, kind: "wraps", order, cell };
}

const COLUMNS: Column<AuditEvent>[] = [
    {
        title: "Time",
        cell: (event) => when(Number(event.timestamp)).slice(0, 19),
        order: (event) => event.timestamp,
    },
    column("Principal", ["principal"], "address"),
    column("Action", ["action"], "client"),
    column("Resource", ["resource_type", "resource"], "details"),
    {
        title: "Outcome",
        cell: ({ outcome, count }) => [
            badge(String(outcome), outcome === "OK" ? "good" : "bad"),
            Number(count) > 1 && " \u00d7" + count,
        ],
    },
];

function isTime(name: string): boolean {
    return name === "since" || name === "until";
}

function command(query: URLSearchParams, amount: string): string[] {
    const given = FILTERS.map((label) => label.toLowerCase()).filter((name) => query.get(name));
    const flags = given.map((name) => {
        const text = query.get(name) ?? "";
        if (isTime(name) && Number.isNaN(toTime(text))) {
            throw new Failure(`${text} is not a time. Write -15m, 10:30 or 2026-12-21 10:30.`);
        }
        return `--${name}=${isTime(name) ? new Date(toTime(text)).toISOString() : text}`;
    });
    return ["events", amount, ...flags, "--", ...(query.get("search")?.match(/\S+/g) ?? [])];
}

function searchForm(query: URLSearchParams): HTMLElement {
    const fields = ["Search", ...FILTERS].map((label) => {
        const name = label.toLowerCase();
        return h("input", {
            name,
            value: query.get(name),
            placeholder: label,
            "aria-label": label,
            title: isTime(name) && `Such as -15m, 10:30 or 2026-12-21 10:30, in ${zone()}`,
            spellcheck: "false",
            ...(name === "search" ? { type: "search", "data-key": "/" } : { size: 7 }),
        });
    });
    const submit = (event: Event): void => {
        event.preventDefault();
        const values = Object.fromEntries(fields.map((one) => [one.name, one.value.trim()]));
        history.pushState(null, "", withQuery(address("events"), values));
        dispatchEvent(new HashChangeEvent("hashchange"));
    };
    const go = h("button", { type: "submit", class: "main" }, "Show");
    return h("form", { class: "tools", onsubmit: submit }, fields, go);
}

export async function events({ root, query }: Page): Promise<void> {
    const body = h("div"),
        status = h("div");
    const buttons = saveButtons(
        {
            name: "events",
            rows: () => act<AuditEvent>(command(query, "--all")),
            heading: EXPORTED,
            cells: (event) => EXPORTED.map((name) => event[name] ?? ""),
            object: (event) => event,
        },
        status,
    );
    show(root, header("Audit trail", buttons), searchForm(query), status, body);
    try {
        let note = "";
        const words = command(query, "--number=" + SHOWN);
        const rows = (await act<AuditEvent>(words, (said) => (note = said))).reverse();
        const count =
            rows.length < SHOWN
                ? plural(rows.length, "event")
                : `These are the newest ${SHOWN} events. A saved file has all matching events.`;
        show(
            body,
            note && h("p", { class: "note" }, written(note)),
            rows.length > 0
                ? [h("p", { class: "dim" }, count), table("Events", COLUMNS, rows)]
                : empty("No events were found"),
        );
    } catch (error) {
        show(body, problem(error as Failure));
    }
}
