# Reads CTest's LastTest.log and then its standard output, and prints one line for each fact:
#
#   passed TEST        failed TEST        skipped TEST [CASE]: REASON        took SECONDS s TEST
#
# A test names each case that it skips in a line "SKIPPED: CASE: REASON".

FILENAME == ARGV[1] {
    if (/^[0-9]+\/[0-9]+ Testing: /) {
        test = $3
    } else if (sub(/^SKIPPED: /, "") && !seen[test, $0]++) {
        explained[test] = 1
        if ($1 == test ":") {
            print "skipped", test substr($0, length($1))
        } else {
            print "skipped", test, $0
        }
    }
    next
}

/^ *[0-9]+\/[0-9]+ Test +#[0-9]+: / {
    print "took", $(NF - 1), "s ", $4
    if (/ Passed +[0-9.]+ sec$/) {
        print "passed", $4
    } else if (!/\*\*\*Skipped/) {
        print "failed", $4
    } else if (!explained[$4]) {
        print "failed", $4 ": skipped without a reason"
    }
}
