package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/variables"
)

// maxRefusal bounds the body with which a service rejects a request.
const maxRefusal = 64 << 10

var (
	errRefused   = errors.New("the authorization service rejected the request with this status")
	errCheckHost = errors.New("the host of the check is not valid")
	errNoVerdict = errors.New("its response is incomplete, invalid or an error")
)

// external asks an authorization service.
type external struct {
	*pb.ExternalAuthorization
	services services
	cluster  string
	remove   []string
	// withheld are the headers that send_all omits in every spelling, unless `send` lists that spelling.
	withheld []string
	headers  []headerTemplate
	login    variables.Template
}

type headerTemplate struct {
	name  string
	value variables.Template
}

func compileExternal(m *pb.BuiltinExternalAuthorization, s services) (x *external, err error) {
	x = &external{ExternalAuthorization: m.GetSettings(), services: s, cluster: m.GetCluster(), remove: m.GetRemove()}
	if x.GetDropCredentials() { // the check needs them
		x.remove = slices.DeleteFunc(slices.Clone(x.remove), func(name string) bool { return name == "authorization" || name == "cookie" })
	}
	names := slices.Sorted(maps.Keys(x.GetHeaders()))
	x.withheld = slices.Concat(names, x.GetSend(), x.GetTake(), []string{"expect", "te", "keep-alive", "transfer-encoding", "content-length"})
	for _, name := range names {
		value, err := variables.Compile(x.GetHeaders()[name])
		if err != nil {
			return nil, err
		}
		x.headers = append(x.headers, headerTemplate{name, value})
	}
	x.login, err = variables.Compile(x.GetLoginUrl())
	return x, err
}

func (x *external) check(r *message.Request) decision {
	removeFromRequest(r, x.remove)
	ask := x.askHTTP
	if x.GetPath() == "" {
		ask = x.askGRPC
	}
	d, err := ask(r)
	switch cause := context.Cause(r.Context()); {
	case cause != nil: // a client that leaves must not cause an error that lets its request pass
		return decision{rejection: r.Aborted(cause)}
	case err == nil || x.GetOnError() == pb.OnError_ON_ERROR_ALLOW:
		return d
	}
	return x.unavailable(r, err)
}

func (x *external) unavailable(r *message.Request, err error) decision {
	err = fmt.Errorf("authorization service %s: %w", x.cluster+x.GetOrigin(), err)
	return decision{rejection: r.FailBecause(err, deniedFlag, http.StatusServiceUnavailable, "")}
}

// reject responds with what a service has returned.
func reject(r *message.Request, status int, h message.Header, body string) decision {
	res := r.FailBecause(errRefused, deniedFlag, status, body[:min(len(body), maxRefusal)])
	if r.IsGRPC() {
		removeSpellings(&h, []string{"content-type", "grpc-status", "grpc-message"})
	} else if h.Get("content-type") != "" {
		res.Header.Del("content-type")
	}
	res.Header = append(res.Header, h...)
	return decision{rejection: res}
}
