# The space of kept data, and what the tools say about it.
chronik_scenarios(space space_test)
chronik_scenarios(notes notes_test)
