# Mirrors of other clusters.
chronik_scenarios(mirror metadata_test $<TARGET_FILE:chronikd>)
