// The schema registry: subjects, their versions, and the difference between two.

import { act, ask, Unsupported, repeat } from "./ask";
import { browse } from "./browse";
import { change, prefilled } from "./change";
import { difference } from "./difference";
import { button, Child, h, show, visible, written } from "./dom";
import { Column, empty, numbers, table, texts } from "./list";
import { address, badge, header, more, Page, problem, withQuery } from "./page";
import { May, mayOnCluster, mayOnSomeTopic, registryHasAcls, rightsOnSubject } from "./rights";
import { deletion, levelChange, registration } from "./subject_changes";

interface Version {
    subject: string;
    version: number;
    id: number;
    type: string;
    state: string;
}

const RELOAD_MS = 15000;
const TAGS = { " ": "span", "-": "del", "+": "ins" } as const;

export function subjects({ root, signal }: Page): void {
    const latest = new Map<string, Version>(),
        body = h("div"),
        detail = { isDetail: true };
    const add = button("New schema", () => change(registration), {
        class: "main",
        "data-key": "c",
    });
    const level = levelButton(!registryHasAcls() || mayOnCluster("alter-configs"));
    let isAbsent = false;
    const load = async (): Promise<string[]> => {
        const rows = await ask<[string]>(["subjects"], signal).catch((error) => {
            isAbsent = error instanceof Unsupported;
            if (!isAbsent) {
                throw error;
            }
            add.remove();
            return [];
        });
        return rows.map(([name]) => name);
    };
    const mayAdd = !registryHasAcls() || mayOnSomeTopic("write");
    show(root, header("Schemas", level, mayAdd && add), body);
    browse<string>(body, signal, {
        label: "Subjects",
        one: "subject",
        key: (name) => name,
        text: (name) => name,
        link: (name) => address("schemas", name),
        columns: [
            texts("Subject", (name) => name, "name"),
            { ...texts<string>("Type", (name) => latest.get(name)?.type ?? ""), ...detail },
            numbers("Version", (name) => latest.get(name)?.version, String, detail),
            numbers("Id", (name) => latest.get(name)?.id, String, detail),
        ],
        every: RELOAD_MS,
        rows: load,
        nothing: (wanted) =>
            isAbsent
                ? empty(
                      "The cluster has no schema registry",
                      "Set chronik.registry.listener on its nodes, or schema.registry.url in " +
                          "the console's profile.",
                  )
                : wanted
                  ? empty("No subject has such a name", "The filter is \u201c", wanted, "\u201d.")
                  : empty("There are no schemas yet", "Serializers register them as they produce."),
        look: {
            every: RELOAD_MS,
            at: async (names, isAll) => {
                const words = ["schema", "list", "--", ...(isAll ? [] : names)];
                for (const version of await ask<Version>(words, signal)) {
                    latest.set(version.subject, version);
                }
            },
        },
    });
}

async function describe(name: string, version: string): Promise<[string, string]> {
    let references = "";
    const words = ["schema", "describe", "--", name, version];
    const [row] = await act<{ schema: string }>(words, (said) => (references = said));
    return [row.schema, references];
}

/** The schema, followed by its references. */
async function textOf(name: string, version: string): Promise<string> {
    return (await describe(name, version)).join("\n").trimEnd();
}

/** Shows the compatibility level in effect, if the user may read it. */
function levelButton(mayChange: boolean, ...subject: string[]): HTMLElement {
    const root = h("span");
    ask<{ level: string }>(["schema", "level", "--", ...subject]).then(
        ([{ level }]) => {
            const open = (): void => change(levelChange(level, ...subject));
            const text = "Compatibility: " + level;
            show(root, mayChange ? button(text, open) : badge(text, ""));
        },
        () => root.remove(),
    );
    return root;
}

async function actions(shown: Version, isSubjectDeleted: boolean, may: May): Promise<Child> {
    const { subject, type } = shown,
        version = String(shown.version);
    const [schema, notes] = await describe(subject, version);
    const references = notes.replace(/^reference: /gm, "");
    const edit = (): void => change(prefilled(registration, { subject, type, schema, references }));
    const deletions = [
        deletion(shown.state.startsWith("deleted"), subject, version),
        deletion(isSubjectDeleted, subject),
    ];
    return [
        levelButton(may("alter-configs"), subject),
        may("write") && button("New version", edit, { class: "main", "data-key": "c" }),
        may("delete") && more(...deletions.map((one) => button(one.doing, () => change(one)))),
    ];
}

async function schema(name: string, version: string, base: string | null): Promise<Child> {
    const text = await textOf(name, version);
    const lines = difference(base ? await textOf(name, base) : text, text);
    return [
        h("h2", null, base ? `From version ${base} to ${version}` : "Version " + version),
        h(
            "pre",
            { class: "schema", dir: "ltr" },
            base
                ? lines.map(([mark, line]) => h(TAGS[mark], null, mark + " " + visible(line)))
                : visible(text),
        ),
    ];
}

function columns(name: string, shown: number): Column<Version>[] {
    const link = (text: string, query: { [name: string]: string }): Child =>
        h("a", { href: withQuery(address("schemas", name), query) }, text);
    const compare = ({ version }: Version): Child =>
        version !== shown &&
        link("Compare with " + shown, {
            base: String(Math.min(version, shown)),
            version: String(Math.max(version, shown)),
        });
    return [
        {
            title: "Version",
            cell: (row) => link("Version " + row.version, { version: String(row.version) }),
            order: (row) => row.version,
        },
        numbers("Id", (row) => row.id, String),
        texts("Type", (row) => row.type),
        { title: "State", cell: (row) => badge(row.state, row.state === "live" ? "good" : "note") },
        { title: "Difference", cell: compare },
    ];
}

export function subject({ root, path: [name], query, signal }: Page): void {
    const body = h("div"),
        buttons = h("div", { class: "actions" }),
        wrong = h("div");
    let drawn = ""; // a redraw would lose the focus and the selection
    const load = async (): Promise<void> => {
        const rows = await ask<Version>(["schema", "list", "--all", "--", name], signal);
        const versions = rows.filter((row) => row.subject === name).reverse();
        if (versions.length === 0) {
            show(body, empty("There is no such subject"));
        } else if (JSON.stringify(versions) !== drawn) {
            const latest = versions.find((row) => row.state === "live") ?? versions[0];
            const shown = Number(query.get("version") ?? latest.version);
            const text = await schema(name, String(shown), query.get("base"));
            const chosen = versions.find((row) => row.version === shown) ?? latest;
            const isDeleted = versions.every((row) => row.state.startsWith("deleted"));
            show(buttons, await actions(chosen, isDeleted, await rightsOnSubject(name, signal)));
            show(body, text, table("Versions", columns(name, shown), versions));
        }
        drawn = JSON.stringify(versions);
        show(wrong);
    };
    show(root, header(written(name), buttons), wrong, body);
    repeat(RELOAD_MS, signal, load, (error) => show(wrong, problem(error)));
}
