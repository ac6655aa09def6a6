/* Stands in for src/tools/main.c. */
#ifndef CHRONIK_TESTS_FUZZ_TOOL_MAIN_H
#define CHRONIK_TESTS_FUZZ_TOOL_MAIN_H

#include <stdbool.h>

/* Runs a command line whose words are separated by spaces, and returns the exit code. */
int tool_main(const char *line, bool is_screen, bool prints);

#endif
