# Directories and nodes of earlier releases.
chronik_scenarios(mixed mixed_test)
chronik_scenarios(upgrade run)
set_tests_properties(upgrade/nodes_are_upgraded_one_by_one_and_back
                     upgrade/nodes_of_level_4_are_upgraded_and_go_back
                     upgrade/old_topics_are_tiered_once_the_level_is_raised
                     upgrade/nodes_with_two_disks_and_a_bucket_are_upgraded_and_go_back
                     upgrade/nodes_of_1_0_are_upgraded_and_go_back
                     upgrade/nodes_of_level_14_are_upgraded_and_go_back
                     upgrade/nodes_of_1_1_are_upgraded_and_go_back
                     upgrade/nodes_of_1_2_are_upgraded_and_go_back
                     upgrade/directories_of_earlier_releases_open_whole
                     PROPERTIES COST 900) # the slowest begin first
