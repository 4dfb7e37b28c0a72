package rpc

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/link"
	"supercluster/internal/base/fault"
)

// Method is the number of a call. Numbers are sent to other regions and never reused.
type Method = uint8

// The methods.
const (
	Offers  Method = 1 // list the channels that the caller may have
	Tenants Method = 2 // list the tenants that are linked to the caller's, and the one with a name
	Forward Method = 3 // execute the call of a client about a record with its home here
	Join    Method = 4 // join with an invitation
	Clock   Method = 5 // return the monotonic time of the answering node
	Reach   Method = 6 // list the regions that the answering one reaches
	Kept    Method = 7 // return the documents of channels that the caller has and may no longer have
	Shown   Method = 8 // check heads that the answering region signed according to others
	Leader  Method = 9 // return the address of the leader

	Addresses  Method = 11 // exchange the addresses of both regions, and return those of others
	Reserve    Method = 12 // reserve the next incarnation of the caller, which is healing
	SecretCopy Method = 13 // report whether the copy of one of the caller's secrets is outdated
	Move       Method = 14 // report on a placement, or take a step of its move
	Leave      Method = 15 // remove the caller, which retires
	Relay      Method = 16 // pass a packet of a forwarded call on, or answer it

	Introduce Method = 17 // introduce the members of shared tenants

	SecretHandover Method = 18 // adopt the secrets of the caller, which retires
	AccessHandover Method = 29 // adopt the shared access of the caller, which retires

	Readiness Method = 20 // report what the loss of the answering region would cost the linked tenants
	Load      Method = 21 // report the demand for the services of the linked tenants
	Drain     Method = 22 // report where the traffic of the shared tenants goes, and what a drain does to it

	Remove  Method = 32 // remove a third region, for an operator of the caller
	Removed Method = 33 // report whether the answering region has removed the caller, which need not be a peer

	Survival Method = 40 // check, hold or report on a namespace that a group stores
	Rejoin   Method = 41 // return its signed list of peers to a region that may have lost its data

	DataHandover Method = 48 // check or store the regional data of the caller, which retires

	SecretsKey Method = 57 // report whether the answering region encrypts for a public key of the caller
)

// Message types on a stream of calls.
const (
	frameCall   uint8 = 1
	frameAnswer uint8 = 2
)

// Timeout is the greatest duration of a call.
const Timeout = 10 * time.Second

// Answer is the answer of a peer: a body or an error.
type Answer struct {
	Body []byte
	Err  error
	lost error // set if the link ended before the answer
}

// Call is a received call.
type Call struct {
	id      uint64
	Method  Method
	Payload []byte
}

// Decode decodes a call.
func Decode(m link.Message) (Call, error) {
	id, n := binary.Uvarint(m.Body)
	if m.Type != frameCall || n <= 0 || len(m.Body) == n {
		return Call{}, fault.New(fault.Invalid, "a peer sent a message that is not a request")
	}
	return Call{id: id, Method: m.Body[n], Payload: m.Body[n+1:]}, nil
}

// Answer returns the message that answers the call with a body or an error.
func (c Call) Answer(body []byte, err error) link.Message {
	return link.Message{Type: frameAnswer, Body: AppendAnswer(binary.AppendUvarint(nil, c.id), body, err)}
}

// Serve answers the calls on a stream until it ends, up to atOnce of them concurrently.
func Serve(ctx context.Context, s *link.Stream, atOnce int, answer func(ctx context.Context, method Method, payload []byte) ([]byte, error)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce + 1)
	g.Go(func() error {
		for {
			m, err := s.Recv(ctx)
			if err != nil {
				return err
			}
			c, err := Decode(m)
			if err != nil {
				return err
			}
			g.Go(func() error {
				call, cancel := context.WithTimeout(ctx, Timeout)
				defer cancel()
				body, err := answer(call, c.Method, c.Payload)
				return s.Send(ctx, c.Answer(body, err))
			})
		}
	})
	return g.Wait()
}

// Once makes a single call on a stream, with which a region joins. sent reports that the peer may have received it.
func Once(ctx context.Context, s *link.Stream, method Method, payload []byte) (a Answer, sent bool, err error) {
	if err := s.Send(ctx, link.Message{Type: frameCall, Body: append([]byte{1, method}, payload...)}); err != nil {
		return Answer{}, false, err
	}
	m, err := s.Recv(ctx)
	if err != nil {
		return Answer{}, true, err
	}
	if len(m.Body) < 2 {
		return Answer{}, true, fault.New(fault.Invalid, "the response to the invitation is malformed")
	}
	return DecodeAnswer(m.Body[1:]), true, nil
}

// AppendAnswer appends an encoded answer: 0 and the body, or 1 and the error: kind u8, then revision, message, field and hint after their sizes, and the
// milliseconds to wait before the next try, all numbers as varints. An error with a reason continues with that,
// and with the names and values of its details, each after its size. Release 0.5.0 ignores them.
func AppendAnswer(b, body []byte, err error) []byte {
	if err == nil {
		return append(append(b, 0), body...)
	}
	b = append(b, 1, byte(fault.KindOf(err)))
	e, ok := fault.As(err)
	if !ok {
		e = fault.New(fault.Internal, "internal error in the region; see its log for details")
	}
	b = binary.AppendUvarint(b, e.Revision)
	for _, s := range []string{e.Message, e.Field, e.Hint} {
		b = appendText(b, s)
	}
	b = binary.AppendUvarint(b, uint64(max(e.RetryAfter, 0)/time.Millisecond))
	if e.Reason == "" {
		return b
	}
	b = appendText(b, string(e.Reason))
	for _, name := range slices.Sorted(maps.Keys(e.Details)) {
		b = appendText(appendText(b, name), e.Details[name])
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// cutText removes a text from the start of b. If it is malformed, both results are empty.
func cutText(b []byte) (text string, rest []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return "", nil
	}
	return string(b[n : n+int(size)]), b[n+int(size):]
}

// maxDetails limits the details that are read from a peer's error.
const maxDetails = 16

func decodeReason(b []byte) (fault.Reason, fault.Details) {
	reason, b := cutText(b)
	var details fault.Details
	for len(b) > 0 && len(details) < maxDetails {
		if details == nil {
			details = fault.Details{}
		}
		name, rest := cutText(b)
		details[name], b = cutText(rest)
	}
	return fault.Reason(reason), details
}

// DecodeAnswer decodes an answer. The body shares the memory of b.
func DecodeAnswer(b []byte) Answer {
	if len(b) > 0 && b[0] == 0 {
		return Answer{Body: b[1:]}
	}
	if len(b) < 3 {
		return Answer{Err: fault.New(fault.Invalid, "a peer sent a malformed response")}
	}
	e := &fault.Error{Kind: fault.Kind(b[1])}
	rest := b[2:]
	revision, n := binary.Uvarint(rest)
	if n > 0 {
		e.Revision, rest = revision, rest[n:]
	}
	for _, s := range []*string{&e.Message, &e.Field, &e.Hint} {
		*s, rest = cutText(rest)
	}
	if ms, n := binary.Uvarint(rest); n > 0 {
		e.RetryAfter = time.Duration(min(ms, uint64(time.Hour/time.Millisecond))) * time.Millisecond
		e.Reason, e.Details = decodeReason(rest[n:])
	}
	return Answer{Err: fault.Received(e)}
}
