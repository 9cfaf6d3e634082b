package config

import (
	"errors"
	"slices"
	"strings"

	"millrace/broker/security/auth"
)

// loginSettings has the settings of SASL and of client certificates, with Kafka's names and meanings.
var loginSettings = []Setting{
	{
		Name: "connection.failed.authentication.delay.ms", Type: Int, Default: "100", Valid: atLeast(0),
		Doc: "Delay of the response to a failed authentication. It slows down clients that retry immediately or guess passwords.",
	},
	{
		Name: "connections.max.reauth.ms", Type: Long, Default: "0", PerListener: true, PerMechanism: true,
		Doc: "After this time a client must re-authenticate on the same connection (KIP-368); otherwise its next request closes the connection. All but old clients do that automatically. 0 means never, except when a client's token expires.",
	},
	{
		Name: jaasFile, Type: String, Unset: true,
		Doc: "A JAAS file, which Kafka gets with `-Djava.security.auth.login.config`. A listener takes the login modules of its mechanisms from the section `NAME.KafkaServer`, with its name in lower case, or else from `KafkaServer`. `sasl.jaas.config` takes precedence. The file is read at startup.",
	},
	{
		Name: "millrace.kerberos.config.file", Type: String, Unset: true,
		Doc: "The `krb5.conf`, which Kafka gets with `-Djava.security.krb5.conf`. By default it is the file in the environment variable KRB5_CONFIG, or else `/etc/krb5.conf` if that exists. The broker uses only its `default_realm`.",
	},
	{
		Name: "millrace.kerberos.reserved.names", Type: List, Default: "",
		Doc: "User names that Kerberos principals must not be mapped to. The rule DEFAULT would map `admin/anything@REALM` to `admin`, so `--secure` adds `admin`, unless the configuration has super.users.",
	},
	{
		Name: "millrace.oauthbearer.reserved.names", Type: List, Default: "",
		Doc: "User names that tokens of OAUTHBEARER must not have, so that the issuer cannot hand out the permissions of these users. `--secure` adds `admin`, unless the configuration has super.users.",
	},
	{
		Name: "millrace.mirror.token.files", Type: List, Default: "",
		Doc: "Files on this machine from which a mirror may read OAUTHBEARER tokens to log in to its source cluster. The client configuration in `--from-config` names one of these files as `sasl.oauthbearer.token.endpoint.url=file:///PATH`. Another program must renew the token on every broker.",
	},
	{
		Name: "sasl.enabled.mechanisms", Type: List, Default: "GSSAPI", PerListener: true,
		Doc: "The mechanisms for authentication on listeners with SASL: " + joinComma(auth.Mechanisms) + ". GSSAPI (Kerberos) needs a keytab in `sasl.jaas.config` or `millrace.jaas.file`. SCRAM and PLAIN have the same users, which `millrace user` and `kafka-configs.sh` manage. PLAIN sends passwords, so it needs SASL_SSL.",
	},
	{
		Name: "sasl.jaas.config", Type: Password, Unset: true, PerListener: true, PerMechanism: true, Valid: jaas(),
		Doc: "For GSSAPI, the broker's principal and keytab: `" + keytabModule + "`. For PLAIN, additional users: `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"PASSWORD\";`. These users cannot be changed or disconnected while the broker runs. For OAUTHBEARER, the options `ssl.truststore.*` name the CA of the server at `sasl.oauthbearer.jwks.endpoint.url`. All other options, and values for other mechanisms, are ignored. Kafka needs those for connections between brokers.",
	},
	{
		// The value is checked only where a listener has GSSAPI, because release 0.2.0 ignored it.
		Name: localRules, Type: List, Default: "DEFAULT", PerListener: true, PerMechanism: true,
		Doc: "Rules that map Kerberos principals to user names, separated by commas: `RULE:[n:format](pattern)s/from/to/`, followed by g to replace all matches, and by L or U for lower or upper case. The first rule that matches is used. DEFAULT takes the first component of the principals in the default realm.",
	},
	{
		Name: "sasl.oauthbearer.clock.skew.seconds", Type: Int, Default: "30", PerListener: true, PerMechanism: true,
		Doc: "Maximum difference between the clocks of the broker and the issuer of tokens.",
	},
	{
		Name: "sasl.oauthbearer.expected.audience", Type: List, Default: "", PerListener: true, PerMechanism: true,
		Doc: "The `aud` claim of a token must have one of these values. Required for OAUTHBEARER.",
	},
	{
		Name: "sasl.oauthbearer.expected.issuer", Type: String, Unset: true, PerListener: true, PerMechanism: true,
		Doc: "The required `iss` claim of tokens. Required for OAUTHBEARER.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: Long, Default: "3600000", PerListener: true, PerMechanism: true,
		Doc: "How often the issuer's keys are read again. They are also read when a token has an unknown key, at most once a minute.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Type: Long, Default: "10000", PerListener: true, PerMechanism: true,
		Doc: "Maximum delay between failed attempts to read the keys.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Type: Long, Default: "100", PerListener: true, PerMechanism: true,
		Doc: "Delay after the first failed attempt to read the keys; at least one second.",
	},
	{
		Name: "sasl.oauthbearer.jwks.endpoint.url", Type: String, Unset: true, PerListener: true, PerMechanism: true,
		Doc: "URL of the issuer's public keys, as https://host/path, or a file with them, as file:///path. Required for OAUTHBEARER. Redirects are not followed, and the response must not exceed 1 MiB. The broker is not ready until it has read the keys once. The server's certificate must be signed by a CA that this machine trusts. To trust another CA, name its file in the environment variable SSL_CERT_FILE, or in the options `ssl.truststore.*` of `sasl.jaas.config`.",
	},
	{
		Name: "sasl.oauthbearer.jwt.validator.class", Type: String, Default: oauthPackage + "DefaultJwtValidator", PerListener: true, PerMechanism: true,
		Valid: oneOf(oauthPackage+"DefaultJwtValidator", oauthPackage+"BrokerJwtValidator"), Inert: "the broker always makes the checks of these two classes",
		Doc: "The class that validates tokens.",
	},
	{
		Name: "sasl.oauthbearer.scope.claim.name", Type: String, Default: "scope", PerListener: true, PerMechanism: true, Inert: "scopes decide nothing",
		Doc: "The claim of a token that has its scopes.",
	},
	{
		Name: "sasl.oauthbearer.sub.claim.name", Type: String, Default: "sub", PerListener: true, PerMechanism: true,
		Doc: "The claim of a token that has the client's name.",
	},
	{
		Name: "sasl.server.callback.handler.class", Type: String, Unset: true, PerListener: true, PerMechanism: true, Valid: standardHandler(),
		Inert: "the broker always makes the checks of this class",
		Doc:   "The class that checks credentials. Only the name of Kafka's handler for OAUTHBEARER tokens is accepted. Other Java classes cannot be loaded.",
	},
	{
		Name: "sasl.server.max.receive.size", Type: Int, Default: "524288", PerListener: true,
		Doc: "Maximum size of a request with a token of OAUTHBEARER or GSSAPI. Values below 65536 count as 65536, which is the limit for all other requests before authentication.",
	},
	{
		Name: "ssl.principal.mapping.rules", Type: String, Default: "DEFAULT", PerListener: true, Valid: mappingRules(),
		Doc: "Rules that map the subject of a client's certificate to its user name on listeners with SSL: `RULE:pattern/replacement/`, followed by L or U for lower or upper case, separated by commas. The first rule that matches is used. DEFAULT uses the subject itself, such as `CN=alice,OU=Sales,O=Example`.",
	},
}

const (
	oauthPackage  = "org.apache.kafka.common.security.oauthbearer."
	withPasswords = "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512"
)

func jaas() Rule {
	return Rule{Text: "a JAAS text", check: func(v value) error { _, err := auth.ParseLoginModule(v.text); return err }}
}

func mappingRules() Rule {
	return Rule{Text: "DEFAULT, or RULE:pattern/replacement/[LU],...", check: func(v value) error { _, err := auth.ParseMapping(v.text); return err }}
}

func standardHandler() Rule {
	const name = "OAuthBearerValidatorCallbackHandler"
	return Rule{Text: "only " + oauthPackage + name, check: func(v value) error {
		if v.text == oauthPackage+name || v.text == oauthPackage+"secured."+name {
			return nil
		}
		return errors.New("no Java class can be loaded: leave it out. Passwords are those of millrace user and kafka-configs.sh; tokens need sasl.oauthbearer.jwks.endpoint.url, expected.issuer and expected.audience")
	}}
}

// checkLogins checks that each listener with SASL has a supported mechanism, and all settings that the mechanism needs.
func (b *Broker) checkLogins() error {
	listeners, err := b.Listeners()
	if err != nil {
		return err
	}
	for _, l := range listeners {
		if !l.Protocol.SASL() {
			continue
		}
		s := b.ForListener(l.Name)
		if err := s.checkMechanisms(l); err != nil {
			return err
		}
		if slices.Contains(s.List("sasl.enabled.mechanisms"), auth.GSSAPI) {
			if err := s.ForMechanism(auth.GSSAPI).checkKerberos(l); err != nil {
				return err
			}
		}
		if slices.Contains(s.List("sasl.enabled.mechanisms"), auth.OAuthBearer) {
			if err := s.ForMechanism(auth.OAuthBearer).checkTokens(l); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s Scope) checkMechanisms(l Listener) error {
	const setting = "sasl.enabled.mechanisms"
	as, _ := s.Given(setting)
	list := s.List(setting)
	switch i := slices.IndexFunc(list, func(m string) bool { return !slices.Contains(auth.Mechanisms, m) }); {
	case len(list) == 0:
		return invalid(as, "%s names no mechanism for listener %s: write %s", as, l.Name, withPasswords)
	case i >= 0:
		return invalid(as, "%s: %s is not one of %s", as, shown(list[i]), joinComma(auth.Mechanisms))
	}
	return nil
}

// checkTokens returns an error if OAUTHBEARER lacks a setting for the check of tokens. Without it the broker would accept
// tokens that clients have forged.
func (s Scope) checkTokens(l Listener) error {
	for _, setting := range []string{"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience"} {
		if s.Text(setting) == "" {
			as, _ := s.Given("sasl.enabled.mechanisms")
			return invalid(as, "%s: OAUTHBEARER on listener %s needs %s: without it the broker would take tokens that clients have made themselves", as, l.Name, setting)
		}
	}
	const setting = "sasl.oauthbearer.jwks.endpoint.url"
	as, _ := s.Given(setting)
	url := strings.ToLower(s.Text(setting))
	isFile := strings.HasPrefix(url, "file:///") || strings.HasPrefix(url, "file:/") && !strings.HasPrefix(url, "file://")
	if !strings.HasPrefix(url, "https://") && !isFile {
		return invalid(as, "%s: %s is neither an https URL nor file:///PATH", as, shown(s.Text(setting)))
	}
	return nil
}
