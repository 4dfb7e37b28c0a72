package forward

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/codes"

	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
)

var (
	errConnect    = errors.New("cannot connect")
	errTryTimeout = errors.New("no response within the time of an attempt")
	errSuperseded = errors.New("the attempt is no longer needed")
	errOverdue    = errors.New("the deadline of the gRPC caller has passed")
)

const flagRetriesUsed = "URX"

// failure describes an error with the status, response flag and text that Envoy has for it.
type failure struct {
	status int
	flag   string
	// Either text is the whole body, or reason is its end.
	text, reason string
	// ofBackend is set if it counts toward ejecting the endpoint.
	ofBackend bool
}

func describe(err error) failure {
	const unavailable = http.StatusServiceUnavailable
	network, _ := errors.AsType[net.Error](err)
	rejection, rejected := errors.AsType[*message.Rejection](err)
	switch {
	case rejected:
		return failure{status: rejection.Status, text: rejection.Text}
	case errors.Is(err, message.ErrClientGone):
		return failure{status: message.StatusGone, flag: "DC"}
	case errors.Is(err, message.ErrBadBody):
		return failure{status: http.StatusBadRequest, flag: "DPE", text: "Bad Request"}
	case errors.Is(err, message.ErrIdle):
		return failure{status: http.StatusGatewayTimeout, flag: "SI", text: "stream timeout"}
	case errors.Is(err, message.ErrTimeout), errors.Is(err, errTryTimeout):
		return failure{status: http.StatusGatewayTimeout, flag: "UT", text: "upstream request timeout", ofBackend: true}
	case errors.Is(err, errOverdue):
		return failure{status: http.StatusGatewayTimeout, flag: "UT", text: "deadline exceeded"}
	case errors.Is(err, upstream.ErrNoEndpoint):
		return failure{status: unavailable, flag: "UH", text: "no healthy upstream"}
	case errors.Is(err, upstream.ErrShed):
		return failure{status: unavailable}
	case errors.Is(err, upstream.ErrOverflow), upstream.Exhausted(err):
		return failure{status: unavailable, flag: "UO", reason: "overflow"}
	case errors.Is(err, errSuperseded), errors.Is(err, http2.ErrNoTunnels):
		return failure{status: unavailable, flag: "LR", reason: "local reset"}
	case errors.Is(err, errConnect) && network != nil && network.Timeout():
		return failure{status: unavailable, flag: "UF", reason: "connection timeout", ofBackend: true}
	case errors.Is(err, errConnect):
		return failure{status: unavailable, flag: "UF", reason: "remote connection failure", ofBackend: true}
	case errors.Is(err, http1.ErrMalformed), errors.Is(err, http2.ErrMalformed):
		return failure{status: http.StatusBadGateway, flag: "UPE", reason: "protocol error", ofBackend: true}
	case errors.Is(err, http2.ErrReset):
		return failure{status: unavailable, flag: "UR", reason: "remote reset", ofBackend: true}
	}
	return failure{status: unavailable, flag: "UC", reason: "connection termination", ofBackend: true}
}

func connectError(err error) error { return fmt.Errorf("%w: %w", errConnect, err) }

// failure returns the response for a failed attempt, and its HTTP status even for a gRPC call.
func (c *call) failure(a *attempt) (*message.Response, int) {
	const prefix = "upstream connect error or disconnect/reset before headers. "
	f, r := describe(a.err), c.request
	switch {
	case errors.Is(a.err, message.ErrIdle) && c.replay != nil && !c.replay.complete():
		f.status = http.StatusRequestTimeout
	case f.reason != "" && r.Attempts > 1:
		f.text = prefix + "retried and the latest reset reason: " + f.reason
	case f.reason != "":
		f.text = prefix + "reset reason: " + f.reason
	}
	if r.Failure == flagRetriesUsed {
		f.flag = flagRetriesUsed + "," + f.flag
	}
	res := r.FailBecause(a.explain(a.err), f.flag, f.status, f.text)
	c.reportOwn()
	if errors.Is(a.err, errOverdue) && r.IsGRPC() {
		res.Header.Set("grpc-status", strconv.Itoa(int(codes.DeadlineExceeded)))
	}
	return res, f.status
}

// outcome returns the status by which a response counts for ejection.
func outcome(res *message.Response) int {
	text := res.Header.Get("grpc-status")
	if text == "" {
		return res.Status
	}
	code, err := strconv.ParseUint(text, 10, 32)
	if err != nil || codes.Code(code) > codes.Unauthenticated {
		return http.StatusInternalServerError
	}
	return runtime.HTTPStatusFromCode(codes.Code(code))
}

// trailerCode returns the grpc-status in some trailers, or 0 if they have none.
func trailerCode(h message.Header) uint8 {
	code, _ := strconv.ParseUint(cmp.Or(h.Get("grpc-status"), "0"), 10, 8)
	return uint8(code)
}
