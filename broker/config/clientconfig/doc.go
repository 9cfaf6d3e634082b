// Package clientconfig turns Kafka's client settings (security.protocol, sasl.*, ssl.*) into connections. The commands
// use it for --command-config, and a mirror for its source.
//
//	properties --New--> Settings --Options, Dial--> a franz-go client
//	                     |    ^  --Explain--------> why no broker accepted it
//	                 Login    FromLogin
//	                     v    |
//	          properties that name no file
//
// New opens the files that the settings name, so only a command may call it. A broker gets a login instead, which has
// the content of those files. Whatever FromLogin is given, its settings open no file but the token files that its
// caller allows. They get new tokens and tickets from the issuer or the KDC that the login names.
//
// Settings may be used by any goroutine. Errors never contain a password.
package clientconfig
