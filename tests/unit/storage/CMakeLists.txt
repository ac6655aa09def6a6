chronik_test(storage/ballast_test USES chronik_storage)
target_link_options(storage-ballast_test PRIVATE -Wl,--wrap=posix_fallocate)
chronik_test(storage/compaction_test USES chronik_storage)
chronik_test(storage/disk_window_test USES chronik_storage)
chronik_test(storage/epochs_test USES chronik_storage)
chronik_test(storage/files_test USES chronik_storage)
chronik_test(storage/governor_test USES chronik_storage)
chronik_test(storage/hash_wide_test USES chronik_storage)
chronik_test(storage/index_test USES chronik_storage)
chronik_test(storage/kafka_files_test USES chronik_storage)
chronik_test(storage/producers_test USES chronik_storage)
chronik_test(storage/sync_batch_test USES chronik_storage)

# Tests that open a store share a fixture for it.
add_library(storage_fixture STATIC dump_fixture.c store_fixture.c)
target_link_libraries(storage_fixture PUBLIC chronik_storage test_cases)
foreach(test adopt append base clean depth truncate discard dump find journal model direct_write
        read read_pieces numbers prepend reclaim remote removal retain scrub snapshots space store
        strays txns write_back)
  chronik_test(storage/${test}_test USES storage_fixture)
endforeach()
target_link_options(storage-depth_test PRIVATE
                    -Wl,--wrap=disk_write,--wrap=file_is_direct,--wrap=disk_fill_and_write)
target_link_options(storage-write_back_test PRIVATE -Wl,--wrap=disk_write_past_cache)
target_link_options(storage-find_test PRIVATE -Wl,--wrap=codec_decompress)
target_link_options(storage-prepend_test PRIVATE -Wl,--wrap=dir_space,--wrap=file_rename)
target_link_options(storage-read_test PRIVATE -Wl,--wrap=page_cache_copy)
target_link_options(storage-read_pieces_test PRIVATE
                    -Wl,--wrap=page_cache_copy,--wrap=disk_read,--wrap=disk_read_past_cache)
target_link_options(storage-reclaim_test PRIVATE
                    -Wl,--wrap=file_truncate,--wrap=dir_sync,--wrap=file_remove)
target_link_options(storage-snapshots_test PRIVATE -Wl,--wrap=file_replace)
target_link_options(storage-space_test PRIVATE -Wl,--wrap=dir_space,--wrap=file_write_at)
chronik_test(storage/adopt_indexed_test USES storage_fixture)
target_link_options(storage-adopt_indexed_test PRIVATE -Wl,--wrap=file_read_at)
chronik_test(storage/limits_test USES storage_fixture)
chronik_test(storage/names_test USES storage_fixture)
target_link_options(storage-names_test PRIVATE
                    -Wl,--wrap=dir_make,--wrap=dir_sync,--wrap=dir_remove_all)
chronik_test(storage/repair_test USES storage_fixture)
target_link_options(storage-repair_test PRIVATE -Wl,--wrap=file_read_at)
chronik_test(storage/damage_test USES storage_fixture)
set_tests_properties(storage/damage_test PROPERTIES COST 900) # the slowest begin first
chronik_test(storage/grace_test USES storage_fixture)
