// Schemas that the reader has pasted, by the ids that Confluent's serializers put in front of
// values. They serve clusters without a registry.

import { Schema } from "./avro";
import { button, h, show } from "./dom";
import { storageName } from "./post";

const known = new Map<number, Schema | null>();

export function schemaOf(id: number): Schema | null {
    const text = localStorage.getItem(storageName("schema " + id));
    if (!known.has(id)) {
        known.set(id, text === null ? null : (JSON.parse(text) as Schema));
    }
    return known.get(id) ?? null;
}

/** Of a file, or what a registry answers: {"schema": "..."}. Throws a SyntaxError. */
function read(text: string): Schema {
    const found = JSON.parse(text);
    if (typeof found?.schema === "string") {
        if ((found.schemaType ?? "AVRO") !== "AVRO") {
            throw new SyntaxError("It is a schema of " + found.schemaType);
        }
        return read(found.schema);
    }
    if (typeof found !== "string" && !Array.isArray(found) && !found?.type) {
        throw new SyntaxError("It has no type");
    }
    return found as Schema;
}

export function askForSchema(id: number, done: () => void): void {
    const text = h("textarea", {
        rows: 10,
        class: "mono",
        "aria-label": "Schema",
        spellcheck: "false",
    });
    const wrong = h("p", { class: "bad", role: "alert" });
    const dialog = h("dialog"),
        form = h("form", { method: "dialog" });
    const close = (): void => dialog.close();
    text.value = localStorage.getItem(storageName("schema " + id)) ?? "";
    form.addEventListener("submit", (event) => {
        try {
            if (text.value.trim() === "") {
                localStorage.removeItem(storageName("schema " + id));
            } else {
                localStorage.setItem(storageName("schema " + id), JSON.stringify(read(text.value)));
            }
            known.delete(id);
            done();
        } catch (error) {
            if (!(error instanceof SyntaxError)) {
                throw error;
            }
            event.preventDefault();
            show(wrong, "This is no Avro schema: " + error.message);
        }
    });
    show(
        form,
        h("h2", null, "Avro schema " + id),
        h(
            "p",
            null,
            "The text of the .avsc file, or what your registry answers to ",
            h("code", null, "GET /schemas/ids/" + id),
            ". This browser keeps it.",
        ),
        text,
        wrong,
        h(
            "footer",
            null,
            button("Cancel", close),
            h("button", { type: "submit", class: "main" }, "Use schema"),
        ),
    );
    dialog.append(form);
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}
