package main

import (
	"bytes"
	"fmt"
	"net/http"
	"time"

	"supercluster/bench/internal/httpconn"
)

// compareWaking measures the time from the start of a registration until the last of many blocking
// queries for its service has received the change.
func (p *catalogPair) compareWaking(waiters int) error {
	var conns [2][]*httpconn.Conn
	for side, s := range p.sides {
		for range waiters + 1 {
			c, err := httpconn.Dial(s.http)
			if err != nil {
				return err
			}
			defer c.Close()
			conns[side] = append(conns[side], c)
		}
	}
	var last [2][]float64
	err := p.alternate(4*p.opt.rounds, func(side int) error {
		took, err := wake(p.sides[side], conns[side][0], conns[side][1:])
		last[side] = append(last[side], ms(took))
		return err
	})
	p.add(fmt.Sprintf("a change wakes %d blocking queries n=%d", waiters, p.nodes), "ms", last)
	return err
}

func wake(s *catalogServer, writer *httpconn.Conn, waiters []*httpconn.Conn) (time.Duration, error) {
	path := "/v1/health/service/" + serviceName(0)
	if _, err := writer.Do(http.MethodGet, path, ""); err != nil {
		return 0, err
	}
	for _, c := range waiters {
		if err := c.Send(http.MethodGet, fmt.Sprintf("%s?index=%d&wait=1m", path, writer.Index), ""); err != nil {
			return 0, err
		}
	}
	s.awaitIdle()
	change := fmt.Appendf(nil, `"build":"%d"`, registrations.Load()+1)
	began := time.Now()
	if err := registerInCatalog(writer, 0, 0); err != nil {
		return 0, err
	}
	for _, c := range waiters {
		body, err := c.Receive()
		if err != nil {
			return 0, err
		}
		if !bytes.Contains(body, change) {
			return 0, fmt.Errorf("a blocking query returned without %s", change)
		}
	}
	return time.Since(began), nil
}

// awaitIdle returns once the leader uses almost no processor time, so that all queries are blocked.
func (s *catalogServer) awaitIdle() {
	const period = 200 * time.Millisecond
	for range 50 {
		before := s.process.CPU()
		time.Sleep(period)
		if s.process.CPU()-before <= period/10 {
			return
		}
	}
}
