package oidc

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newProviders(t *testing.T, cfg Config) *Providers {
	p := NewProviders(cfg)
	t.Cleanup(p.Close)
	return p
}

// documents is a transport that maps URLs to response bodies, and hangs for other URLs.
type documents map[string]string

func (d documents) RoundTrip(r *http.Request) (*http.Response, error) {
	text, ok := d[r.URL.String()]
	if !ok {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(text))}, nil
}

const (
	issuerURL    = "https://id.example"
	discoveryURL = issuerURL + "/.well-known/openid-configuration"
)

func TestProviders_BadDocuments(t *testing.T) {
	for want, text := range map[string]string{
		"specifies the issuer":       `{"issuer": "https://other.example"}`,
		"is not an https URL":        `{"issuer": "https://id.example", "jwks_uri": "http://id.example/keys"}`,
		"not return a JWKS document": `{"issuer": "https://id.example", "jwks_uri": "` + discoveryURL + `"}`,
		"not return valid JSON":      `<html>`,
		"of at most 256 KiB":         strings.Repeat(" ", maxDocument) + `{}`,
	} {
		s := newProviders(t, Config{Transport: documents{discoveryURL: text}})
		if _, err := s.Get(t.Context(), Source{Issuer: issuerURL}, time.Minute, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestProviders_Hanging(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, began := newProviders(t, Config{Transport: documents{}}), time.Now()
		ask := func() error {
			_, err := s.Get(context.Background(), Source{Issuer: issuerURL}, time.Minute, "")
			return err
		}
		var waiting sync.WaitGroup
		for range maxPending {
			waiting.Go(func() { _ = ask() })
		}
		synctest.Wait()
		if err := ask(); !fault.Is(err, fault.Exhausted) {
			t.Errorf("one more: %v", err)
		}
		waiting.Wait()
		if err := ask(); !fault.Is(err, fault.Unavailable) || time.Since(began) != requestTimeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
