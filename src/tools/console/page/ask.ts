// Queries to chronikctl: the words of a command line go in, rows come out.

import { post } from "./post";

export class Failure extends Error {}

/** The cluster lacks the feature, or has it switched off. */
export class Unsupported extends Failure {}

const DONE = 0,
    NO = 3,
    UNREACHED = 69,
    DENIED = 77;

interface Ending {
    end: true;
    code: number;
    said: string;
    reads_only: boolean;
    unsupported?: true;
}

interface Answer<Row> extends Ending {
    rows: Row[];
}

/** What keeps the page from showing the truth; null: nothing. */
export const connection = {
    problem: null as string | null,
    since: 0,
    readsOnly: false,
    isShared: false,
    changed: () => {},
    needsLogin: (_methods: string) => {},
};

function tell(problem: string | null): void {
    if (problem !== connection.problem) {
        connection.since = connection.problem === null ? Date.now() : connection.since;
        connection.problem = problem;
        connection.changed();
    }
}

/** What first.ts has sent already; once, as the next answer has to be a new one. */
function sent(words: string[]): Promise<Response> | undefined {
    const { sent } = window;
    if (sent?.query === words.join(" ")) {
        delete window.sent;
        return sent.response;
    }
    return undefined;
}

async function send(words: string[], signal?: AbortSignal): Promise<string> {
    let response: Response;
    try {
        response = await (sent(words) ?? post(words, signal));
    } catch (error) {
        if (!signal?.aborted) {
            tell(
                connection.isShared
                    ? "The console does not respond."
                    : "chronikctl console has ended. Start it again, and open the address that " +
                          "it prints.",
            );
        }
        throw error;
    }
    const text = await response.text();
    if (response.status === 401) {
        connection.needsLogin(text.trim());
        return new Promise(() => {}); // the login reloads the page
    }
    if (response.status === 403 && text.startsWith("open the address")) {
        tell(
            "This page belongs to an earlier start. Open the address that chronikctl console " +
                "has printed.",
        );
    }
    if (!response.ok) {
        throw new Failure(text);
    }
    return text;
}

async function answer<Row>(words: string[], signal?: AbortSignal): Promise<Answer<Row>> {
    const lines = (await send(words, signal)).split("\n");
    const ending = JSON.parse(lines[lines.length - 2]) as Ending;
    const rows = JSON.parse("[" + lines.slice(0, -2).join(",") + "]") as Row[];
    connection.readsOnly = ending.reads_only;
    tell(ending.code === UNREACHED ? "The cluster does not answer: " + ending.said : null);
    return { ...ending, rows };
}

function isFailure(row: any): boolean {
    return typeof row === "object" && "error" in row && "message" in row;
}

// The denials of each open page. A refresh does not repeat them, which would fill the audit trail.
const denials = new WeakMap<AbortSignal, Map<string, Failure>>();

/** Rows about what there is. What is gone or not allowed is left out, unless it is everything. */
export async function ask<Row>(words: (string | number)[], signal?: AbortSignal): Promise<Row[]> {
    const query = JSON.stringify(words),
        denied = (signal && denials.get(signal)) ?? new Map<string, Failure>();
    if (denied.has(query)) {
        throw denied.get(query);
    }
    const found = await answer<Row>(words.map(String), signal);
    const rows = found.rows.filter((row) => !isFailure(row));
    if (found.code !== DONE && found.code !== NO && rows.length === 0) {
        const failure = new (found.unsupported ? Unsupported : Failure)(found.said);
        if (found.code === DENIED && signal && connection.isShared) {
            denials.set(signal, denied.set(query, failure));
        }
        throw failure;
    }
    return rows;
}

/** Like ask(), for more names than one query may have. */
export async function askEach<Row>(
    words: (string | number)[],
    names: string[],
    signal: AbortSignal,
): Promise<Row[]> {
    const AT_ONCE = 1000;
    let rows: Row[] = [];
    for (let at = 0; at < names.length; at += AT_ONCE) {
        rows = rows.concat(await ask<Row>([...words, ...names.slice(at, at + AT_ONCE)], signal));
    }
    return rows;
}

/** A change: all of it, or a failure with the reason. */
export async function act<Row>(words: string[], warn?: (text: string) => void): Promise<Row[]> {
    const done = await answer<Row>(words);
    if (done.code !== DONE) {
        throw new Failure(done.said);
    }
    warn?.(done.said);
    return done.rows;
}

/** As a shell takes it for one word. */
export function quoted(word: string): string {
    return /^[\w@%+=:,./-]+$/.test(word) ? word : "'" + word.replace(/'/g, "'\\''") + "'";
}

/** Runs `task` now and every `ms` while the tab is visible, also after a failure. */
export function repeat(
    ms: number,
    signal: AbortSignal,
    task: () => Promise<void>,
    failed: (error: Failure) => void,
): () => void {
    let timer = 0,
        running = false,
        isWanted = false;
    const run = async (): Promise<void> => {
        clearTimeout(timer);
        isWanted = running;
        if (running || signal.aborted) {
            return;
        }
        running = true;
        try {
            if (!document.hidden) {
                await task();
            }
        } catch (error) {
            if (!signal.aborted && error instanceof Failure) {
                failed(error);
            } else if (!signal.aborted && !connection.problem) {
                throw error;
            }
        } finally {
            running = false;
            if (!signal.aborted) {
                timer = window.setTimeout(run, isWanted ? 0 : ms);
            }
        }
    };
    document.addEventListener("visibilitychange", () => void run(), { signal });
    signal.addEventListener("abort", () => clearTimeout(timer));
    void run();
    return () => void run();
}
