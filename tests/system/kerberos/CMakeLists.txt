# Logins by SASL GSSAPI, with a real KDC.
chronik_scenarios(kerberos logins_test)
