package config

import (
	"strings"

	"supercluster/internal/base/inputfile"
	"supercluster/xds/xdsconn"
)

func (s *Source) dialer() xdsconn.Dialer {
	return xdsconn.Dialer{TLS: s.Bootstrap.TLS, Token: s.token, UserAgent: "supercluster-proxy/" + s.Version, Dial: s.Dial}
}

func (s *Source) token() (string, error) {
	switch t := s.Bootstrap.Token; {
	case s.Token != nil:
		return s.Token()
	case t == nil:
		return "", nil
	case t.Value != "":
		return t.Value, nil
	default:
		text, err := inputfile.ReadText(t.File)
		return strings.TrimSpace(string(text)), err
	}
}
