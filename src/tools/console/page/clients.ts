// The clients that are connected, with their traffic and topics; and the page's other two tabs.

import {
    ADD_RULE,
    listing,
    mayChangeQuotas,
    mayChangeRules,
    SET_QUOTA,
    TRANSACTIONS,
} from "./access";
import { ask, Unsupported } from "./ask";
import { browse } from "./browse";
import { change, prefilled } from "./change";
import { button, Child, h, show, written } from "./dom";
import { bytes, plural, short, span } from "./format";
import { Column, empty } from "./list";
import { address, header, Page, Tab, tabs } from "./page";
import { mayList, mayOnCluster, notAllowed, ownOnly } from "./rights";
import { pushedMetrics, pushingClients } from "./telemetry";

/** A row of `chronikctl client list`: the connections of one client id, user and address. */
interface Client {
    client: string;
    user: string;
    address: string;
    software: string | null;
    version: string | null;
    listener: string;
    nodes: number[];
    connections: number;
    since_ms: number;
    requests_s: number;
    in_bytes_s: number;
    out_bytes_s: number;
    writes: string | null;
    reads: string | null;
}

function twoLines(first: Child, second: Child): Child {
    return [h("div", null, first), h("div", { class: "dim small" }, second)];
}

/** A long id is shortened in its middle: the ids of one program differ at their ends. */
function bothEnds(id: string): Child {
    const letters = Array.from(id);
    const ends = [...letters.slice(0, 12), "\u2026", ...letters.slice(-15)].join("");
    return h("span", { title: id }, written(letters.length > 28 ? ends : id));
}

function software(client: Client): string {
    return [client.software, client.version].filter(Boolean).join(" ");
}

function topicLinks(verb: string, list: string | null): Child {
    const names = (list ?? "").split(/, ?/).filter(Boolean);
    const link = (name: string): Child =>
        /^[\w.-]+$/.test(name) ? h("a", { href: address("topics", name) }, name) : name;
    return (
        names.length > 0 &&
        h(
            "div",
            { title: list },
            h("span", { class: "dim small" }, verb + " "),
            names.map((name, i) => [i > 0 ? ", " : "", link(name)]),
        )
    );
}

/** The dialogs of the page Access, filled in for this client. */
function actions(client: Client): Child {
    const topic = (client.writes || client.reads || "").split(",")[0];
    const [of, name] =
        client.user !== "ANONYMOUS"
            ? ["--user", client.user]
            : client.client
              ? ["--client", client.client]
              : ["--ip", client.address];
    const quota = of === "--ip" ? "connections" : client.reads ? "consume" : "produce";
    const rule = { user: client.user, operation: client.writes ? "write" : "read", name: topic };
    return [
        mayChangeQuotas() &&
            button("Quota", () => change(prefilled(SET_QUOTA, { of, name, quota }))),
        " ",
        mayChangeRules() && button("Rule", () => change(prefilled(ADD_RULE, rule))),
    ];
}

const COLUMNS: Column<Client>[] = [
    {
        title: "Client",
        kind: "name",
        cell: (one) => twoLines(bothEnds(one.client || "no client id"), written(software(one))),
        order: (one) => one.client,
    },
    {
        title: "User",
        cell: (one) => twoLines(written(one.user), written(one.listener)),
        order: (one) => one.user,
    },
    {
        title: "Address",
        kind: "address",
        cell: (one) =>
            twoLines(
                one.address,
                h(
                    "span",
                    { title: "To node " + one.nodes.join(", ") },
                    plural(one.connections, "connection"),
                ),
            ),
        order: (one) => one.address,
    },
    {
        title: "Since",
        kind: "number minor",
        cell: (one) => span(one.since_ms),
        order: (one) => one.since_ms,
    },
    {
        title: "Requests/s",
        kind: "number",
        cell: (one) => short(one.requests_s),
        order: (one) => one.requests_s,
    },
    {
        title: "In/s",
        kind: "number",
        hint: "Bytes a second from the client",
        cell: (one) => bytes(one.in_bytes_s),
        order: (one) => one.in_bytes_s,
    },
    {
        title: "Out/s",
        kind: "number",
        hint: "Bytes a second to the client",
        cell: (one) => bytes(one.out_bytes_s),
        order: (one) => one.out_bytes_s,
    },
    {
        title: "Topics",
        kind: "wide",
        cell: (one) => [topicLinks("writes", one.writes), topicLinks("reads", one.reads)],
        order: (one) => one.writes || one.reads || null,
    },
    { title: "", kind: "number buttons", cell: actions },
];

function connected(root: HTMLElement, signal: AbortSignal): void {
    let isUnsupported = false;
    root.classList.add("connected");
    browse<Client>(root, signal, {
        label: "Clients",
        one: "client",
        key: (one) => [one.client, one.user, one.address].join(" "),
        text: (one) =>
            [one.client, one.user, one.address, software(one), one.writes, one.reads].join(" "),
        columns: COLUMNS,
        every: 5000,
        rows: async () => {
            try {
                return await ask<Client>(["client", "list"], signal);
            } catch (error) {
                isUnsupported = error instanceof Unsupported;
                if (!isUnsupported) {
                    throw error;
                }
                return [];
            }
        },
        nothing: (wanted) =>
            isUnsupported
                ? empty(
                      "These brokers do not list their clients",
                      "Apache Kafka and older releases of chronikd have no request for that.",
                  )
                : wanted
                  ? empty("No client fits", "The filter looks at ids, users, addresses and topics.")
                  : empty("No client is connected"),
    });
}

export function clients(page: Page): void {
    const { root, path, signal } = page;
    const places: { [name: string]: Tab } = {
        connected: ["Connected", address("clients"), mayList("describe")],
        metrics: ["Metrics", address("clients", "metrics"), mayOnCluster("describe-configs")],
        transactions: ["Transactions", address("clients", "transactions"), true],
    };
    const usual = mayList("describe") ? places.connected : places.transactions;
    const [here, , isAllowed] = path.length === 2 ? places.metrics : (places[path[0]] ?? usual);
    const body = h("div");
    let action: Child = null;
    if (!isAllowed) {
        const operation = here === "Metrics" ? "DescribeConfigs" : "Describe";
        show(body, notAllowed(operation + " on the cluster"));
    } else if (path.length === 2) {
        return pushedMetrics(page);
    } else if (here === "Metrics") {
        action = pushingClients(body, signal);
    } else if (here === "Transactions") {
        listing(TRANSACTIONS, body, signal);
    } else {
        connected(body, signal);
    }
    show(
        root,
        header("Clients", action),
        tabs("Clients", Object.values(places), here),
        here === "Connected" && ownOnly("describe"),
        body,
    );
}
