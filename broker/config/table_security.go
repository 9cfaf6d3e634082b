package config

const (
	javasOwn   = "it chooses between implementations in Java"
	asClient   = "it is for a broker that connects to others as a client: nodes use the cluster port"
	rereadNote = " Files are read again every minute. If a new file is invalid, the old one remains in use."
)

// listenerSettings has the settings for the protocols and certificates of listeners, with Kafka's names and meanings.
var listenerSettings = []Setting{
	{
		Name: "listener.security.protocol.map", Type: List, Unset: true,
		Doc: "Protocols of the listeners, as NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. A listener that is named after a protocol needs no entry. Any other listener without an entry uses PLAINTEXT, but is an error if its name begins with SASL or SSL, or if the map gives TLS or SASL to another listener with a custom name. A name must have the same protocol on every node, because clients connect to all of them.",
	},
	{
		Name: controllerListenerSetting, Type: String, Unset: true,
		Doc: "The name of a listener in `listeners` that serves tools with `--bootstrap-controller`. It accepts only admin requests, and has its own protocol like every listener. Without this setting the listeners in Kafka's controller.listener.names stay closed.",
	},
	{
		Name: "ssl.allow.dn.changes", Type: Boolean, Default: "false", PerListener: true,
		Doc: "Whether the subject may change when a certificate is replaced while the broker runs.",
	},
	{
		Name: "ssl.allow.san.changes", Type: Boolean, Default: "false", PerListener: true,
		Doc: "Whether a certificate that is replaced while the broker runs may lack host names that the old certificate had.",
	},
	{
		Name: "ssl.cipher.suites", Type: List, Default: "", PerListener: true,
		Doc: "Allowed cipher suites, by their names in TLS. Empty means all secure ones. The three suites of TLS 1.3 cannot be selected separately: a list with any of them allows all three, and a list without them disables TLS 1.3.",
	},
	{
		Name: "ssl.client.auth", Type: String, Default: "none", Valid: oneOf("required", "requested", "none"), PerListener: true,
		Doc: "Whether clients need a certificate that ssl.truststore.* trusts; with requested it is optional. On listeners with SSL the certificate's subject is the client's principal. On listeners with SASL_SSL only listener.name.NAME.ssl.client.auth applies, and the principal is the SASL user name.",
	},
	{
		Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3", Valid: oneOf("TLSv1.3", "TLSv1.2", "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello"), PerListener: true,
		Doc: "Allowed versions of TLS. Versions before TLSv1.2 are never used, as in current versions of Java.",
	},
	{
		Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", PerListener: true, Inert: asClient,
		Doc: "Whether a server's certificate must match its host name.",
	},
	{
		Name: "ssl.key.password", Type: Password, Unset: true, PerListener: true,
		Doc: "Password of the private key in the key store, if it differs from the store's. A PEM key store uses only this password.",
	},
	{
		Name: "ssl.keymanager.algorithm", Type: String, Default: "SunX509", PerListener: true, Inert: javasOwn,
		Doc: "Algorithm of the key manager.",
	},
	{
		Name: "ssl.keystore.certificate.chain", Type: Password, Unset: true, PerListener: true,
		Doc: "The certificate chain in PEM format, with the server's certificate first. Use it with ssl.keystore.key, instead of ssl.keystore.location.",
	},
	{
		Name: "ssl.keystore.key", Type: Password, Unset: true, PerListener: true,
		Doc: "The private key in PEM format (PKCS#8).",
	},
	{
		Name: "ssl.keystore.location", Type: String, Unset: true, PerListener: true,
		Doc: "File with the private key and the certificate chain for listeners with SSL or SASL_SSL. JKS, PKCS12 or PEM." + rereadNote,
	},
	{
		Name: "ssl.keystore.password", Type: Password, Unset: true, PerListener: true,
		Doc: "Password of the key store. PEM files have none.",
	},
	{
		Name: "ssl.keystore.type", Type: String, Default: "JKS", PerListener: true,
		Doc: "Format of the key store: JKS, PKCS12 or PEM. The broker detects the format of files by their content and ignores this value.",
	},
	{
		Name: "ssl.protocol", Type: String, Default: "TLSv1.3", PerListener: true, Inert: "ssl.enabled.protocols says which versions clients may use",
		Doc: "The protocol of the SSL context.",
	},
	{
		Name: "ssl.provider", Type: String, Unset: true, PerListener: true, Inert: javasOwn,
		Doc: "Name of the security provider.",
	},
	{
		Name: "ssl.secure.random.implementation", Type: String, Unset: true, PerListener: true, Inert: javasOwn,
		Doc: "Source of random numbers.",
	},
	{
		Name: "ssl.trustmanager.algorithm", Type: String, Default: "PKIX", PerListener: true, Inert: javasOwn,
		Doc: "Algorithm of the trust manager.",
	},
	{
		Name: "ssl.truststore.certificates", Type: Password, Unset: true, PerListener: true,
		Doc: "The trusted certificates in PEM format, instead of ssl.truststore.location.",
	},
	{
		Name: "ssl.truststore.location", Type: String, Unset: true, PerListener: true,
		Doc: "File with the CA certificates for clients. JKS, PKCS12 or PEM." + rereadNote,
	},
	{
		Name: "ssl.truststore.password", Type: Password, Unset: true, PerListener: true,
		Doc: "Password of the trust store. PEM files have none, and JKS files can be read without it.",
	},
	{
		Name: "ssl.truststore.type", Type: String, Default: "JKS", PerListener: true,
		Doc: "Format of the trust store, like ssl.keystore.type.",
	},
}
