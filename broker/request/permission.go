package request

// Permission is the result of checking a client's right on a topic.
type Permission int8

const (
	// PermissionUnknown means that the right was not checked, or that the request has the id of a topic that this broker lacks.
	PermissionUnknown Permission = iota
	// PermissionGranted lets the client go on.
	PermissionGranted
	// PermissionDenied refuses the client.
	PermissionDenied
)
