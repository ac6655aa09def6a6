# chronikctl console on a real broker: its answers, and the page in a browser where there is one.
system_test(console/answers console_test)
system_test(console/shared shared_test)
system_test(console/limits limits_test)
system_test(console/shared_browser shared_browser_test)
system_test(console/sso sso_test)
system_test(console/tokens tokens_test)
system_test(console/chart chart_test)
system_test(console/browser browser_test)
