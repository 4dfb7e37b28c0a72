package message

// Span is the span of a request whose trace is sampled. It is safe for concurrent use.
type Span interface {
	// ID returns the span's ID.
	ID() []byte
	// Attempt starts a child span for an attempt to reach an endpoint, and returns the traceparent header
	// for it. The goroutine of the request calls end with the status and the response flag of the attempt.
	Attempt(service, endpoint string) (traceparent string, end func(status int, flag string))
}
