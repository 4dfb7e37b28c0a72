package transform

import (
	"fmt"
	"testing"
	"time"

	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

func TestFault_DelaysAndFailsTheSameRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		serve, failed := chain(t, "fault {percent: 25 status: 503 delay {seconds: 2}}", echo, Fault), 0
		for range 1000 {
			r := request(t, nil)
			res := serve(r)
			if equal(t, "delayed", time.Since(r.Start) == 2*time.Second, res.Status == 503); res.Status == 503 {
				equal(t, "flags", r.Failure, "DI,FI")
				failed++
			}
		}
		if failed < 150 || failed > 350 {
			t.Errorf("%d of 1000 requests failed", failed)
		}
		r := request(t, nil)
		time.AfterFunc(time.Second, func() { r.Abort(message.ErrClientGone) })
		equal(t, "status", chain(t, "fault {delay {seconds: 60}}", echo, Fault)(r).Status, message.StatusGone)
		equal(t, "the delay for a client that leaves", time.Since(r.Start), time.Second)
	})
}

func TestFault_ExpiresWithoutServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		serve := chain(t, fmt.Sprintf("fault {status: 503 until {seconds: %d}}", time.Now().Unix()+60), echo, Fault)
		equal(t, "before", serve(request(t, nil)).Status, 503)
		time.Sleep(time.Minute)
		equal(t, "afterwards", serve(request(t, nil)).Status, 200)
	})
}

func TestCORS_Origins(t *testing.T) {
	serve := chain(t, `transform {cors {origins: "https://*.a.example"}}`, echo, CORS, Preflight)
	for origin, allowed := range map[string]bool{
		"https://b.c.a.example": true, "https://.a.example": false, "https://ba.example": false, "http://b.a.example": false,
		"https://b.a.example:81": false, "https://b.example/.a.example": false, "https://*.a.example": false, "null": false,
	} {
		equal(t, origin, serve(request(t, nil, "origin: "+origin, allowOrigin+": *")).Header.Get(allowOrigin) != "", allowed)
	}
	res := chain(t, `transform {cors {origins: "*" credentials: true}}`, echo, CORS)(request(t, nil, "origin: https://a.example"))
	equal(t, "credentials for any origin", res.Header.Get(allowCredentials), "")
}

func TestHeaders_OriginalValues(t *testing.T) {
	serve := chain(t, `transform {request {headers {remove: "cookie" set {key: "x-a" value: "new"}}}
		response {headers {set_template {key: "x-b" value: "${original_header.x-a} ${header.x-a} ${original_cookie.c}${cookie.c}"}}}}`, echo, Response, Request)
	equal(t, "x-b", serve(request(t, nil, "x-a: old", "cookie: c=1")).Header.Get("x-b"), "old new 1")
}
