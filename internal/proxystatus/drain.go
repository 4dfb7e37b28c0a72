package proxystatus

import (
	"context"
	"net/http"

	"supercluster/internal/fault"
)

// Drain asks the proxy with a status address to drain. It does not wait for connections to end.
func Drain(ctx context.Context, address string) error {
	const hint = "specify a loopback address with the port of `proxy run --status-listen`"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/drain", nil)
	if err != nil {
		return fault.New(fault.Invalid, "%q is not host:port", address).WithHint(hint)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot reach the proxy at %s", address).WithHint(hint)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusAccepted {
		return fault.New(fault.Invalid, "%s did not start a drain: it responded with status %d", address, response.StatusCode).WithHint(hint)
	}
	return nil
}
