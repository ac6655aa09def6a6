// The dialogs that change the schema registry.

import { Change } from "./change";
import { address } from "./page";

const FILES: { [type: string]: string } = {
    AVRO: "schema.avsc",
    PROTOBUF: "schema.proto",
    JSON: "schema.json",
};
const LEVELS = ["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, level + "_TRANSITIVE"]);

/** Shows the current state of a subject, or the list of subjects. */
function open(...subject: string[]): void {
    history.pushState(null, "", address("schemas", ...subject));
    dispatchEvent(new HashChangeEvent("hashchange"));
}

export const registration: Change = {
    title: "Register a schema",
    text: "The preview tests the schema's compatibility with the subject's earlier versions.",
    doing: "Register schema",
    plan: true,
    fields: [
        { name: "subject", label: "Subject", hint: "Usually TOPIC-value or TOPIC-key" },
        { name: "type", label: "Type", choices: Object.keys(FILES).map((type) => [type, type]) },
        { name: "schema", label: "Schema", kind: "area", rows: 12 },
        {
            name: "references",
            label: "References",
            kind: "area",
            optional: true,
            hint: "One NAME=SUBJECT:VERSION on each line",
        },
    ],
    upload: (v) => v.schema,
    words: (v) => [
        ...["schema", "create", "--schema-type", v.type.toLowerCase()],
        ...(v.references.match(/\S.*/g) ?? []).flatMap((line) => ["--reference", line.trim()]),
        ...["--", v.subject, FILES[v.type]],
    ],
    done: (v) => open(v.subject),
};

/** Without a subject, it changes the level of the whole registry. */
export function levelChange(level: string, ...subject: string[]): Change {
    const choices = [...LEVELS, "NONE", "default"].map((one): [string, string] => [one, one]);
    return {
        title: "Compatibility level of " + (subject[0] ?? "the registry"),
        doing: "Set level",
        fields: [{ name: "level", label: "Level", value: level, choices }],
        words: (v) => ["schema", "level", "--set", v.level, "--", ...subject],
        done: () => open(...subject),
    };
}

/** Without a version, it deletes the whole subject. Only a deleted schema can be erased. */
export function deletion(erases: boolean, subject: string, ...version: string[]): Change {
    const doing = (erases ? "Erase " : "Delete ") + (version.length > 0 ? "version" : "subject");
    const flags = erases ? ["--permanent"] : [];
    return {
        title: `${doing} ${[...version, subject].join(" of ")}`,
        text: erases
            ? "This cannot be undone. Records that use an erased schema can no longer be decoded."
            : "Records that use a deleted schema can still be decoded.",
        doing,
        plan: true,
        yes: true,
        danger: erases ? subject : undefined,
        words: () => ["schema", "delete", ...flags, "--", subject, ...version],
        done: () => open(subject),
    };
}
