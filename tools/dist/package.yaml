# What the deb and the rpm contain, besides the files of manual.txt. dist fills in BINARY and the like.
name: millrace
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: semver
section: net
priority: optional
maintainer: The Millrace project <millrace@localhost>
description: |
  Durable Kafka-compatible broker.
  Flushes records to the device before it acknowledges them. Existing Kafka
  clients and tools work unchanged.
license: Apache-2.0
umask: 0o022
contents:
  - src: ${BINARY}
    dst: /usr/bin/millrace
    file_info: {mode: 0755}
  - src: ${UNITS}/millrace.service
    dst: /usr/lib/systemd/system/millrace.service
    file_info: {mode: 0644}
  - src: ${UNITS}/millrace@.service
    dst: /usr/lib/systemd/system/millrace@.service
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/dist/server.properties
    dst: /etc/millrace/server.properties
    type: config|noreplace
    file_info: {mode: 0640, group: millrace}
  - src: ${ROOT}/tools/dist/environment
    dst: /etc/millrace/environment
    type: config|noreplace
    file_info: {mode: 0640, group: millrace}
  - src: ${ROOT}/tools/dist/logrotate.conf
    dst: /etc/logrotate.d/millrace
    type: config|noreplace
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/completion/millrace.bash
    dst: /usr/share/bash-completion/completions/millrace
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/completion/millrace.zsh
    dst: /usr/share/zsh/vendor-completions/_millrace
    packager: deb
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/completion/millrace.zsh
    dst: /usr/share/zsh/site-functions/_millrace
    packager: rpm
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/completion/millrace.fish
    dst: /usr/share/fish/vendor_completions.d/millrace.fish
    file_info: {mode: 0644}
  - src: ${ROOT}/LICENSE
    dst: /usr/share/doc/millrace/copyright
    file_info: {mode: 0644}
  - src: ${LICENSES}
    dst: /usr/share/doc/millrace/THIRD-PARTY-LICENSES
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/systemd/node.env.example
    dst: /usr/share/doc/millrace/node.env.example
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/monitoring/alerts.yaml
    dst: /usr/share/doc/millrace/alerts.yaml
    file_info: {mode: 0644}
  - src: ${ROOT}/tools/monitoring/dashboard.json
    dst: /usr/share/doc/millrace/dashboard.json
    file_info: {mode: 0644}
# The name of the machine that builds is nobody's business, and would differ each time.
rpm:
  buildhost: localhost
deb:
  predepends: [passwd]
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
scripts:
  preinstall: ${ROOT}/tools/dist/scripts/preinstall.sh
  postinstall: ${ROOT}/tools/dist/scripts/postinstall.sh
  preremove: ${ROOT}/tools/dist/scripts/preremove.sh
  postremove: ${ROOT}/tools/dist/scripts/postremove.sh
