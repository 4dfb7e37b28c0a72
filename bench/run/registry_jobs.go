package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"codeberg.org/miekg/dns"

	"supercluster/bench/internal/httpconn"
)

const (
	instancesPerService = 10
	catalogNodes        = 250
)

// catalogJob opens one connection to a server. It returns a function that makes one request about a
// service, and a function that closes the connection.
type catalogJob func(s *catalogServer) (request func(service int) error, done func(), err error)

func overHTTP(request func(c *httpconn.Conn, service int) error) catalogJob {
	return func(s *catalogServer) (func(int) error, func(), error) {
		c, err := httpconn.Dial(s.http)
		if err != nil {
			return nil, nil, err
		}
		return func(service int) error { return request(c, service) }, c.Close, nil
	}
}

func serviceName(service int) string { return "service-" + strconv.Itoa(service) }

// readInstances gets a path that ends in a service. The response must have marker once for each instance.
func readInstances(prefix, query, marker string) catalogJob {
	each := []byte(marker)
	return overHTTP(func(c *httpconn.Conn, service int) error {
		body, err := c.Do(http.MethodGet, prefix+serviceName(service)+query, "")
		if n := bytes.Count(body, each); err == nil && n != instancesPerService {
			err = fmt.Errorf("%s%s returned %d instances", prefix, serviceName(service), n)
		}
		return err
	})
}

// registrations makes each registration differ from the one that it replaces, so that it is a write.
var registrations atomic.Int64

// registerInCatalog registers an instance with one passing check. The instances of a service are on different nodes.
func registerInCatalog(c *httpconn.Conn, service, instance int) error {
	return registerAtPort(c, service, instance, 10_000+service)
}

func registerAtPort(c *httpconn.Conn, service, instance, port int) error {
	node := (service*instancesPerService + instance) % catalogNodes
	_, err := c.Do(http.MethodPut, "/v1/catalog/register", fmt.Sprintf(
		`{"Node":"node-%[1]d","Address":"10.0.0.%[1]d","Service":{"ID":%[2]q,"Service":%[2]q,"Tags":["v1"],"Port":%[3]d,"Meta":{"build":"%[4]d"}},`+
			`"Check":{"CheckID":"service:%[2]s","Name":"alive","Status":"passing","ServiceID":%[2]q}}`,
		node+1, serviceName(service), port, registrations.Add(1)))
	return err
}

var (
	catalogRegistration = overHTTP(func(c *httpconn.Conn, service int) error {
		return registerInCatalog(c, service, rand.IntN(instancesPerService))
	})
	// nativeRegistration replaces the same instances as catalogRegistration, each with one check.
	nativeRegistration = overHTTP(func(c *httpconn.Conn, service int) error {
		node := (service*instancesPerService+rand.IntN(instancesPerService))%catalogNodes + 1
		_, err := c.Do(http.MethodPost, "/api/v1/instances", fmt.Sprintf(
			`{"instance":{"service":%[2]q,"id":"%[2]s@node-%[1]d","address":"10.0.0.%[1]d","port":%[3]d,"tags":["v1"],"metadata":{"build":"%[4]d"},`+
				`"checks":[{"id":"alive","type":"CHECK_TYPE_EXTERNAL"}]}}`,
			node, serviceName(service), 10_000+service, registrations.Add(1)))
		return err
	})
)

// resolve asks for the A records of a service over UDP.
func resolve(domain string) catalogJob {
	return func(s *catalogServer) (func(int) error, func(), error) {
		conn, err := net.Dial("udp", s.dns)
		if err != nil {
			return nil, nil, err
		}
		query, response := make([]byte, 512), make([]byte, 2048)
		return func(service int) error {
			name := serviceName(service) + ".service." + domain
			question := dns.Msg{Question: []dns.RR{&dns.A{Hdr: dns.Header{Name: name, Class: dns.ClassINET}}}, Data: query}
			question.UDPSize = uint16(len(response)) // without EDNS, Consul returns at most 8 records
			if err := question.Pack(); err != nil {
				return err
			}
			_, err := conn.Write(question.Data)
			if err = errors.Join(err, conn.SetReadDeadline(time.Now().Add(5*time.Second))); err != nil {
				return err
			}
			const answerCount = 6 // its offset in the header
			n, err := conn.Read(response)
			if err == nil && (n < answerCount+2 || binary.BigEndian.Uint16(response[answerCount:]) != instancesPerService) {
				err = fmt.Errorf("the response for %s does not have %d records", name, instancesPerService)
			}
			return err
		}, func() { _ = conn.Close() }, nil
	}
}
