// Users, access rules and quotas; and the list of transactions, which has the same form.

import { ask, Unsupported } from "./ask";
import { browse } from "./browse";
import { Change, change } from "./change";
import { button, Child, h, show, written } from "./dom";
import { bytes, number, span } from "./format";
import { Column, empty } from "./list";
import { address, header, Page, tabs } from "./page";
import { mayList, mayOnCluster, notAllowed, ownOnly, rightsOnEach } from "./rights";

type Row = { [column: string]: any };

interface Part {
    title: string;
    words: string[];
    columns: [string, string][]; // name in the answer, title
    nothing: [string, string];
    add?: [string, Change];
    remove: (row: Row) => Change;
    /** Returns a function that tells whether the user may remove a row. */
    removable: (rows: Row[], signal: AbortSignal) => Promise<(row: Row) => boolean>;
}

/** A part whose rights are those on the cluster. */
interface AccessPart extends Omit<Part, "removable"> {
    needs: [string, () => boolean]; // a right, and whether the user has it
    mayChange: () => boolean;
}

export const mayChangeRules = (): boolean => mayOnCluster("describe", "alter");
export const mayChangeQuotas = (): boolean => mayOnCluster("alter-configs");

const OPERATIONS = ["read", "write", "create", "delete", "alter", "describe", "all"];

function pick(values: string[]): [string, string][] {
    return values.map((value) => [value, value]);
}

export const ADD_RULE: Change = {
    title: "Allow or deny something",
    doing: "Add rule",
    fields: [
        { name: "effect", label: "Effect", choices: pick(["allow", "deny"]) },
        { name: "user", label: "User" },
        { name: "operation", label: "Operation", choices: pick(OPERATIONS) },
        {
            name: "type",
            label: "On",
            choices: pick(["topic", "group", "transactional-id", "cluster"]),
        },
        {
            name: "name",
            label: "Name",
            optional: true,
            hint: "A star at the end: all that begin so. Empty for the cluster.",
        },
    ],
    words: (v) => [
        "acl",
        v.effect,
        "--",
        v.user,
        v.operation,
        v.type,
        ...(v.name ? [v.name] : []),
    ],
};

export const SET_QUOTA: Change = {
    title: "Limit what clients may use",
    doing: "Set quota",
    fields: [
        {
            name: "of",
            label: "Of",
            choices: [
                ["--user", "User"],
                ["--client", "Client id"],
                ["--ip", "Address"],
            ],
        },
        { name: "name", label: "Name", value: "*", hint: "*: the default for all others" },
        {
            name: "quota",
            label: "Quota",
            choices: pick(["produce", "consume", "time", "partitions", "connections"]),
        },
        { name: "value", label: "Limit", hint: "10M (bytes a second), 25%, 50" },
    ],
    words: (v) => ["quota", "alter", v.of, v.name, "--", v.quota + "=" + v.value],
};

export const TRANSACTIONS: Part = {
    title: "Transactions",
    words: ["transaction", "list"],
    columns: [
        ["transaction", "Transaction"],
        ["state", "State"],
        ["open_ms", "Open for"],
        ["producer", "Producer"],
        ["node", "Coordinator"],
    ],
    nothing: ["There are no transactions", "Producers with a transactional id appear here."],
    remove: (row) => ({
        title: "Abort " + row.transaction,
        doing: "Abort",
        plan: true,
        yes: true,
        text: "Its producer is fenced: it has to begin anew.",
        words: () => ["transaction", "abort", "--", row.transaction],
    }),
    removable: async (rows, signal) => {
        const ids = rows.map((row) => row.transaction);
        const rights = await rightsOnEach("transactional-id", ids, signal);
        return (row) => rights(row.transaction)("write");
    },
};

const PARTS: { [name: string]: AccessPart } = {
    users: {
        title: "Users",
        words: ["user", "list"],
        needs: ["Describe on the cluster", () => mayOnCluster("describe")],
        mayChange: mayChangeRules,
        columns: [
            ["user", "User"],
            ["mechanisms", "Logs in by"],
        ],
        nothing: ["There are no users", "Without users every client is anonymous."],
        add: [
            "Create user",
            {
                title: "Create a user",
                doing: "Create user",
                plan: true,
                yes: true,
                result: true,
                text: "The password is made by the program, and shown this once.",
                fields: [{ name: "name", label: "Name" }],
                words: (v) => ["user", "create", "--", v.name],
            },
        ],
        remove: (row) => ({
            title: "Delete " + row.user,
            text: "The password cannot be restored.",
            doing: "Delete user",
            plan: true,
            yes: true,
            danger: row.user,
            words: () => ["user", "delete", "--", row.user],
        }),
    },
    rules: {
        title: "Rules",
        words: ["acl", "list"],
        needs: ["Describe on the cluster", () => mayList("describe")],
        mayChange: mayChangeRules,
        columns: [
            ["user", "User"],
            ["rule", "Effect"],
            ["operation", "May"],
            ["type", "On"],
            ["name", "Name"],
            ["host", "From"],
        ],
        nothing: ["There are no rules", "They count where authorizer.class.name is set."],
        add: ["Add rule", ADD_RULE],
        remove: (row) => ({
            title: "Delete a rule",
            doing: "Delete rule",
            plan: true,
            yes: true,
            words: () => [
                "acl",
                "delete",
                "--host",
                row.host,
                "--",
                row.user,
                row.operation,
                row.type,
                ...(row.type === "cluster" ? [] : [row.name]),
            ],
        }),
    },
    quotas: {
        title: "Quotas",
        words: ["quota", "list"],
        needs: ["DescribeConfigs on the cluster", () => mayList("describe-configs")],
        mayChange: mayChangeQuotas,
        columns: [
            ["user", "User"],
            ["client", "Client"],
            ["ip", "Address"],
            ["produce_bytes", "Writes a second"],
            ["consume_bytes", "Reads a second"],
            ["time", "Time"],
            ["partitions", "Partitions a second"],
            ["connections", "Connections a second"],
        ],
        nothing: ["There are no quotas", "Every client may use what there is."],
        add: ["Set quota", SET_QUOTA],
        remove: (row) => ({
            title: "Delete quotas",
            doing: "Delete quotas",
            plan: true,
            yes: true,
            words: () => [
                "quota",
                "delete",
                ...["user", "client", "ip"].flatMap((of) => (row[of] ? ["--" + of, row[of]] : [])),
            ],
        }),
    },
};

function cell(name: string, value: unknown): Child {
    return value === null || value === undefined
        ? "\u2013"
        : name.endsWith("_ms")
          ? span(Number(value))
          : name.endsWith("_bytes")
            ? bytes(Number(value))
            : typeof value === "number"
              ? number(value)
              : written(String(value));
}

/** Fills `root` with the rows of a part. Returns a function that reloads them. */
export function listing(part: Part, root: HTMLElement, signal: AbortSignal): () => void {
    const { remove } = part;
    const columns: Column<Row>[] = part.columns.map(([name, title], i) => ({
        title,
        kind: i === 0 ? "name" : "",
        cell: (row) => cell(name, row[name]),
        order: (row) => row[name] ?? null,
    }));
    let isRemovable = (_row: Row): boolean => false;
    const removal = (row: Row): Child => {
        const what = remove(row);
        const open = (): void => change({ ...what, done: () => again() });
        return isRemovable(row) && button(what.doing, open);
    };
    const again: () => void = browse<Row>(root, signal, {
        label: part.title,
        one: part.title.toLowerCase().slice(0, -1),
        key: (row) => JSON.stringify(row),
        text: (row) => Object.values(row).join(" "),
        columns: [...columns, { title: "", kind: "number", cell: removal }],
        every: 10000,
        rows: async () => {
            const rows = await ask<Row>(part.words, signal).catch((error) => {
                if (error instanceof Unsupported) {
                    return []; // rules are switched off
                }
                throw error;
            });
            isRemovable = await part.removable(rows, signal);
            return rows;
        },
        nothing: (wanted) => (wanted ? empty("Nothing fits the filter") : empty(...part.nothing)),
    });
    return again;
}

export function access({ root, path, signal }: Page): void {
    if (path[0] === "transactions") {
        location.replace(address("clients", "transactions"));
        return;
    }
    const part = PARTS[path[0]] ?? (mayOnCluster("describe") ? PARTS.users : PARTS.rules);
    const body = h("div");
    const [right, hasRight] = part.needs;
    const again = hasRight()
        ? listing({ ...part, removable: async () => part.mayChange }, body, signal)
        : void show(body, notAllowed(right));
    const add = part.mayChange() && part.add;
    show(
        root,
        header(
            "Access",
            add &&
                button(add[0], () => change({ ...add[1], done: again }), {
                    class: "main",
                    "data-key": "c",
                }),
        ),
        tabs(
            "Access",
            Object.entries(PARTS).map(([name, { title, needs }]) => [
                title,
                address("access", name),
                needs[1](),
            ]),
            part.title,
        ),
        part !== PARTS.users && ownOnly(part === PARTS.rules ? "describe" : "describe-configs"),
        body,
    );
}
