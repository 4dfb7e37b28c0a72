package gateway

import (
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

const testLimit = 1024

// watchCall returns a call whose body is chunked if length is -1.
func watchCall(t *testing.T, body io.Reader, length int) *Call {
	t.Helper()
	routes := Routes{}
	routes.Add(etcdserverpb.Watch_Watch_FullMethodName)
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v3beta/watch", body)
	r.ContentLength = int64(length)
	route, ok := routes.Find(w, r)
	if !ok {
		t.Fatal("there is no route")
	}
	return NewCall(w, r, route, testLimit)
}

// A body that is cut anywhere yields the messages before the cut, and ends cleanly only between messages.
func TestReceive_CutStreams(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for round := range 500 {
		var sent []proto.Message
		var body []byte
		ends := map[int]int{0: 0} // the number of messages before each clean end
		for range 1 + random.IntN(5) {
			m := &etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{
				Key: []byte{byte(random.Uint32()), '}'}, StartRevision: random.Int64(), PrevKv: random.IntN(2) == 0,
			}}}
			gap := []string{"", "\n", "\r\n "}[random.IntN(3)]
			text, err := encode("", m, gap)
			if err != nil {
				t.Fatal(err)
			}
			sent, body = append(sent, m), append(body, text...)
			for i := range len(gap) + 1 {
				ends[len(body)-i] = len(sent)
			}
		}
		cut := min(random.IntN(2*len(body)), len(body))
		c := watchCall(t, iotest.OneByteReader(strings.NewReader(string(body[:cut]))), []int{-1, cut}[round%2])
		for n := 0; ; n++ {
			got := &etcdserverpb.WatchRequest{}
			if err := c.Receive(got); err != nil {
				if want, clean := ends[cut]; errors.Is(err, io.EOF) != clean || clean && n != want {
					t.Fatalf("%q: %v after %d messages", body[:cut], err, n)
				}
				break
			}
			if !proto.Equal(got, sent[n]) {
				t.Fatalf("%q: message %d is %v", body[:cut], n, got)
			}
		}
	}
}

func TestReceive_LimitsEachMessageOfAStream(t *testing.T) {
	const messages = 100
	padded := "{" + strings.Repeat(" ", 10*testLimit) + "}"
	c := watchCall(t, strings.NewReader(strings.Repeat(padded, messages)+`{"a":"`+strings.Repeat("a", 1000*testLimit)), -1)
	for range messages {
		if err := c.Receive(&etcdserverpb.WatchRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Receive(&etcdserverpb.WatchRequest{}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}
