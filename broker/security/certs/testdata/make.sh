#!/bin/sh
# Makes the stores of this folder, with the tools that people use. They are valid for a hundred years.
set -e
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.jks ./*.pem ./*.der
keytool -genkeypair -alias broker -keyalg EC -groupname secp256r1 -dname "CN=broker, O=Millrace" -ext san=dns:localhost,ip:127.0.0.1 \
	-startdate 2020/01/01 -validity 36500 -keystore keys.p12 -storetype PKCS12 -storepass changeit
keytool -importkeystore -srckeystore keys.p12 -srcstorepass changeit -destkeystore keys.jks -deststoretype JKS \
	-deststorepass storepass -srcalias broker -srckeypass changeit -destkeypass keypass
keytool -exportcert -rfc -alias broker -keystore keys.p12 -storepass changeit -file trust.pem
keytool -importcert -noprompt -alias ca -file trust.pem -keystore trust.p12 -storetype PKCS12 -storepass changeit
keytool -importcert -noprompt -alias ca -file trust.pem -keystore trust.jks -storetype JKS -storepass changeit
openssl pkcs12 -in keys.p12 -passin pass:changeit -nodes -out keys.pem
openssl pkcs8 -topk8 -v2 aes256 -in keys.pem -passout pass:keypass -out encrypted.pem
cat trust.pem >>encrypted.pem
openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in keys.pem -passout pass:keypass -out encrypted-3des.pem
cat trust.pem >>encrypted-3des.pem

# several.p12 has a second key, whose chain ends with "signer", and the CA "authority", as key stores of Kafka's guides have.
authority() {
	keytool -genkeypair -alias "$1" -keyalg EC -groupname secp256r1 -dname "CN=$1" -ext bc:c=ca:true -startdate 2020/01/01 -validity 36500 \
		-keystore authorities.p12 -storetype PKCS12 -storepass changeit
	keytool -exportcert -rfc -alias "$1" -keystore authorities.p12 -storepass changeit -file "$1.pem"
}
authority signer
authority authority
cp keys.p12 several.p12
keytool -genkeypair -alias second -keyalg RSA -dname "CN=second" -startdate 2020/01/01 -validity 36500 -keystore several.p12 -storepass changeit
keytool -certreq -alias second -keystore several.p12 -storepass changeit |
	keytool -gencert -rfc -alias signer -startdate 2020/01/01 -validity 36500 -keystore authorities.p12 -storepass changeit -outfile second.pem
cat signer.pem >>second.pem
keytool -importcert -noprompt -alias second -file second.pem -keystore several.p12 -storepass changeit
keytool -importcert -noprompt -alias ca -file authority.pem -keystore several.p12 -storepass changeit
# A store as openssl makes it: its certificate is not marked as trusted.
openssl pkcs12 -export -nokeys -in trust.pem -passout pass:changeit -out unmarked.p12
rm authorities.p12 signer.pem authority.pem second.pem

# Passwords outside ASCII and Latin-1, for the store and for the key.
LC_ALL=C.UTF-8 keytool -importkeystore -srckeystore keys.p12 -srcstorepass changeit -destkeystore unicode.jks -deststoretype JKS \
	-deststorepass schlüssel -srcalias broker -srckeypass changeit -destkeypass пароль€
# Certificates encrypted with RC2, as Java 8 and OpenSSL 1 write them.
openssl pkcs12 -export -legacy -in keys.pem -passout pass:changeit -out rc2.p12
# bouncy.p12 has indefinite lengths, and the key of keypass.p12 has a password of its own.
java -cp "${BCPROV:-/usr/share/java/bcprov.jar}" Stores.java

# Other forms of a trusted certificate.
openssl x509 -in trust.pem -outform der -out trust.der
openssl x509 -in trust.pem -trustout -addtrust clientAuth -setalias ca -out trustout.pem
openssl x509 -in trust.pem -trustout -addreject clientAuth -addreject serverAuth -out rejected.pem

# Certificates that crypto/x509 cannot create.
certificate() { openssl req -x509 -nodes -days 36500 "$@"; }
ec_certificate() { certificate -newkey ec -pkeyopt ec_paramgen_curve:P-256 "$@"; }
ec_certificate -subj /CN=negative-ca -set_serial -77 -keyout ca.key -out negative-ca.pem
ec_certificate -subj /CN=negative -set_serial -5 -CA negative-ca.pem -CAkey ca.key -keyout negative.pem -out negative.pem
ec_certificate -subj /CN=sha1 -sha1 -CA negative-ca.pem -CAkey ca.key -keyout sha1.pem -out sha1.pem
certificate -newkey rsa-pss -subj /CN=pss -keyout ca.key -out pss-ca.pem
rm ca.key
