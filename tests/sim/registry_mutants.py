"""The planted bugs of the schema registry, in the form of those in tests/sim/mutants."""

CATALOG = "src/coord/registry/catalog.c"

MUTANTS = {
    "registry-answers-before-the-commit (G3)": (
        "src/coord/registry/rest.c",
        "    if (rest->needs_end <= rest->registry->committed_end ||",
        "    if (rest->needs_end <= rest->catalog->end ||",
        "coord-registry_log_test", "nothing_uncommitted_is_shown", "hangs",
    ),
    "registry-counts-only-ids-in-use (G2)": (
        CATALOG,
        "    return highest < INT32_MAX ? highest + 1 : -1;",
        "    return highest + (highest == 0 || catalog_by_id(catalog, context, highest) != NULL);",
        "coord-registry_log_test", "id_is_not_reused_after_compaction",
    ),
    "registry-erases-one-spelling (G4)": (
        CATALOG,
        "        if (bytes_equal(spelling->bytes, record->key)) {",
        "        if (own == NULL) {",
        "coord-registry_log_test", "hard_delete_covers_every_spelling",
    ),
    "registry-skips-a-delete-without-its-registration (G4)": (
        CATALOG,
        "    if (entry != NULL) {\n        catalog_insert",
        "    if (entry != NULL && (old != NULL || !entry->has_deleted_flag ||\n"
        "                          record->parsed != NULL)) {\n        catalog_insert",
        "coord-registry_log_test", "refused_writes_leave_reads_working",
    ),
    "registry-compares-only-before-another-writer (G1)": (
        "src/coord/registry/register.c",
        "    if (c->catalog_changes != rest->catalog->n_changes) {",
        "    if (c->catalog_changes > rest->catalog->n_changes) {",
        "coord-registry_log_test", "comparison_is_repeated_after_another_writer",
    ),
    "registry-lets-another-writer-take-an-id (G1)": (
        CATALOG,
        'is_same ? NULL : "the schema registry has another schema with this id"',
        'is_same || entry->id > 0 ? NULL : ""',
        "coord-registry_log_test", "other_writers_cannot_change_an_id",
    ),
    "registry-reports-a-repeated-delete-as-missing (retries)": (
        "src/coord/registry/client.c",
        "query->rest->is_retry = true;",
        "query->rest->is_retry = false;",
        "scripted", "leader_dies_during_a_subject_deletion",
    ),
    "registry-accepts-a-late-write (G6)": (
        "src/coord/registry/rest.c",
        "return rest->in->leader_epoch >= 0 &&",
        "return rest->in->leader_epoch < -1 &&",
        "scripted", "late_deletion_of_a_subject",
    ),
    "registry-hides-a-soft-deleted-id (G3)": (
        "src/coord/registry/reads.c",
        "        if (contract_equal(&found->contract, &holder->contract) &&",
        "        if (!catalog_is_deleted(rest->catalog, holder) &&",
        "coord-registry_api_test", "deletes_are_soft_then_permanent",
    ),
    "registry-verdict-never-expires (validation)": (
        "src/api/produce/schema_ids.c",
        "    VERDICT_VALID_S = 60,",
        "    VERDICT_VALID_S = 1 << 30,",
        "scripted", "record_of_a_deleted_schema",
    ),
    "registry-password-outlives-its-change (logins)": (
        "src/api/auth/password.c",
        "bytes_of(plain->credential.stored_key, sizeof plain->credential.stored_key),",
        "bytes_of(attempt->client.user.data, attempt->client.user.len),",
        "api-login_test", "a_remembered_password_ends_with_its_change",
    ),
    "versions-are-listed-in-small-parts (registry)": (
        "src/coord/registry/lists.c",
        ".part_min = VERSIONS_PART_MIN,",
        "",
        "coord-registry_log_test", "a_thousand_versions_are_listed_from_one_state",
    ),
}
