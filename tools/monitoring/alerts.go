package monitoring

import _ "embed"

// Alerts is the text of alerts.yaml.
//
//go:embed alerts.yaml
var Alerts string
