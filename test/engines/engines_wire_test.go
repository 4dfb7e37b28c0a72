package engines

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/textproto"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"supercluster/test/testutil/testxds"
)

// This file has the clients and backends of the differential test. They avoid net/http where that would
// reject or repair a message.

// observation is what the client and the backend saw of one request, such as "status" and "backend target".
type observation map[string]string

const valueSeparator = " | "

func (o observation) add(key, value string) {
	if earlier, ok := o[key]; ok {
		value = earlier + valueSeparator + value
	}
	o[key] = value
}

func (o observation) addFields(prefix string, fields map[string][]string) {
	for name, values := range fields {
		for _, value := range values {
			o.add(prefix+" "+strings.ToLower(name), value)
		}
	}
}

func (o observation) addBody(key string, from io.Reader) {
	body, err := io.ReadAll(from)
	if o[key] = string(body); len(body) > 200 || err != nil {
		o[key] = fmt.Sprintf("%d bytes with the hash %.8x (%v)", len(body), sha256.Sum256(body), err)
	}
}

// decoded undoes a content coding, since the engines have different compressors. An invalid body stays as it is.
func decoded(coding string, from io.Reader) io.Reader {
	decode := map[string]func(to, from []byte) ([]byte, error){
		"gzip": fasthttp.AppendGunzipBytes, "br": fasthttp.AppendUnbrotliBytes, "zstd": zstd.DecodeTo,
	}[coding]
	body, err := io.ReadAll(from)
	if decode != nil {
		if plain, err := decode(nil, body); err == nil {
			body = append([]byte("decoded: "), plain...)
		}
	}
	return io.MultiReader(bytes.NewReader(body), iotest.ErrReader(cmp.Or(err, io.EOF)))
}

// rawRequest is sent exactly as it is. Headers and trailers have the form "name: value".
type rawRequest struct {
	listener                       int
	from                           string
	protocol, method, host, target string
	headers, trailers              []string
	body                           string
	// streamed omits Content-Length.
	streamed bool
}

func (q rawRequest) String() string {
	return fmt.Sprintf("%s %q %s from %s for %q with %q, %d bytes (streamed: %t) and %q",
		q.method, q.target, q.protocol, q.from, q.host, q.headers, len(q.body), q.streamed, q.trailers)
}

func fieldBlock(fields []string) string {
	if len(fields) == 0 {
		return "\r\n"
	}
	return strings.Join(fields, "\r\n") + "\r\n\r\n"
}

func (q rawRequest) overHTTP1(conn net.Conn, o observation) error {
	head, body := fmt.Sprintf("%s %s %s\r\nHost: %s\r\n", q.method, q.target, q.protocol, q.host), q.body
	if q.streamed {
		head += "Transfer-Encoding: chunked\r\n"
		body = fmt.Sprintf("1\r\n%s\r\n%X\r\n%s\r\n0\r\n%s", body[:1], len(body)-1, body[1:], fieldBlock(q.trailers))
	}
	_, _ = io.WriteString(conn, head+fieldBlock(q.headers)+body) // the proxy may respond before it has read everything
	for in := bufio.NewReader(conn); ; {
		res, err := http.ReadResponse(in, &http.Request{Method: q.method})
		if err != nil {
			return err
		}
		o.addBody("body", decoded(res.Header.Get("content-encoding"), res.Body))
		if err := res.Body.Close(); res.StatusCode >= http.StatusOK {
			o["status"] = strconv.Itoa(res.StatusCode)
			o.addFields("header", res.Header)
			o.addFields("trailer", res.Trailer)
			return err
		}
		o.add("interim", strconv.Itoa(res.StatusCode))
	}
}

// frames returns all that a client of HTTP/2 sends.
func (q rawRequest) frames(scheme string) []byte {
	out, block := bytes.NewBufferString(http2.ClientPreface), &bytes.Buffer{}
	framer, encoder := http2.NewFramer(out, nil), hpack.NewEncoder(block)
	writeFields := func(fields []string, last bool) {
		block.Reset()
		for _, field := range fields {
			name, value, _ := strings.Cut(field, ": ")
			check(encoder.WriteField(hpack.HeaderField{Name: strings.ToLower(name), Value: strings.TrimSpace(value)}))
		}
		check(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: last}))
	}
	check(framer.WriteSettings())
	writeFields(append([]string{":method: " + q.method, ":scheme: " + scheme, ":authority: " + q.host, ":path: " + q.target}, q.headers...), q.body == "")
	for rest := bytes.NewBufferString(q.body); rest.Len() > 0; {
		piece := rest.Next(16 << 10)
		check(framer.WriteData(1, rest.Len() == 0 && q.trailers == nil, piece))
	}
	if q.trailers != nil {
		writeFields(q.trailers, true)
	}
	return out.Bytes()
}

func (q rawRequest) overHTTP2(conn net.Conn, scheme string, o observation) error {
	_, _ = conn.Write(q.frames(scheme)) // as above
	framer, body := http2.NewFramer(nil, bufio.NewReader(conn)), &bytes.Buffer{}
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	for ended := false; !ended; {
		frame, err := framer.ReadFrame()
		if err != nil {
			return err
		}
		switch f := frame.(type) {
		case *http2.RSTStreamFrame:
			return errors.New(f.ErrCode.String())
		case *http2.DataFrame:
			body.Write(f.Data())
			ended = f.StreamEnded()
		case *http2.MetaHeadersFrame:
			status, kind := f.PseudoValue("status"), "trailer "
			if strings.HasPrefix(status, "1") {
				o.add("interim", status)
				continue
			} else if status != "" {
				o["status"], kind = status, "header "
			}
			for _, field := range f.RegularFields() {
				o.add(kind+field.Name, field.Value)
			}
			ended = f.StreamEnded()
		}
	}
	o.addBody("body", decoded(o["header content-encoding"], body))
	return nil
}

const jsonDocument = `{ "a": 1.50 , "\u0062": [], "c": [{"d": "\"", "e": null}, {"d": {}}, true] }`

// rawResponses are the responses of a backend. A request selects one with the header x-respond.
var rawResponses = []struct{ head, body string }{
	{"200 OK\r\nContent-Length: 2", "ok"},
	{"200 OK\r\nContent-Length: 40000\r\nContent-Type: image/png\r\nETag: \"1\"", strings.Repeat("0123456789", 4000)},
	{"200 Fine\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum", "2\r\n<h\r\n4;a=b\r\ntml>\r\n0\r\nX-Sum: 1\r\n\r\n"},
	{"200 OK\r\nConnection: close", "until the end"},
	{"201 Created\r\nContent-Length: 0\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nX-A: 1\r\nx-a: \r\nX_B: \xff\r\nVary: a\r\nVary: b", ""},
	{"204 No Content\r\nServer: app\r\nDate: yesterday\r\nAlt-Svc: clear\r\nX-Request-Id: own", ""},
	{"304 Not Modified\r\nContent-Length: 7", ""},
	{"302 Found\r\nContent-Length: 0\r\nLocation: //a/../b\r\nKeep-Alive: timeout=5\r\nProxy-Connection: close\r\nConnection: x-hop\r\nX-Hop: 1", ""},
	{"103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 404 Not Found\r\nContent-Length: 2", "no"},
	{"200 OK\r\nContent-Type: application/json\r\nDigest: a\r\nContent-Length: " + strconv.Itoa(len(jsonDocument)), jsonDocument},
	{"200 OK\r\nContent-Type: application/ld+json\r\nVary: a\r\nAccess-Control-Allow-Origin: *\r\nConnection: close", jsonDocument},
	{"599 \r\nContent-Length: 3\r\nContent-Encoding: gzip", "odd"},
}

// runRawBackend starts a backend for HTTP/1.1 that reports each request before it responds.
func runRawBackend(t *testing.T, name string, report func(observation)) int {
	l := listenAt(t, "tcp", "127.0.0.1:0")
	var running sync.WaitGroup
	serve := func(conn net.Conn) {
		defer conn.Close()
		for in := textproto.NewReader(bufio.NewReader(conn)); ; {
			o := observation{"backend": name}
			if readRawRequest(in, o) != nil {
				return
			}
			n, _ := strconv.Atoi(o["backend header x-respond"])
			res := rawResponses[n]
			if o["backend method"] == http.MethodHead {
				res.body = ""
			}
			report(o)
			if _, err := io.WriteString(conn, "HTTP/1.1 "+res.head+"\r\n\r\n"+res.body); err != nil || strings.HasSuffix(res.head, "close") {
				return
			}
		}
	}
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { serve(conn) })
		}
	})
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	return portOf(l)
}

func readRawRequest(in *textproto.Reader, o observation) error {
	line, lineErr := in.ReadLine()
	fields, err := in.ReadMIMEHeader()
	if err = cmp.Or(lineErr, err); err != nil {
		return err
	}
	o["backend method"], o["backend target"], _ = strings.Cut(strings.TrimSuffix(line, " HTTP/1.1"), " ")
	if o.addFields("backend header", fields); fields.Get("Transfer-Encoding") == "" {
		length, _ := strconv.ParseInt(fields.Get("Content-Length"), 10, 64)
		o.addBody("backend body", io.LimitReader(in.R, length))
		return nil
	}
	o.addBody("backend body", httputil.NewChunkedReader(in.R))
	fields, err = in.ReadMIMEHeader()
	o.addFields("backend trailer", fields)
	return err
}

// runHTTP2Backend is runRawBackend for HTTP/2, with a single response.
func runHTTP2Backend(t *testing.T, name string, report func(observation)) int {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return testxds.ServeOn(t, &http.Server{
		Protocols: &protocols, ReadHeaderTimeout: patience,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			o := observation{"backend": name, "backend method": r.Method, "backend target": r.RequestURI, "backend header host": r.Host}
			o.addFields("backend header", r.Header)
			o.addBody("backend body", r.Body)
			o.addFields("backend trailer", r.Trailer)
			report(o)
			_, _ = io.WriteString(w, "ok")
			_ = http.NewResponseController(w).Flush()
			w.Header().Set(http.TrailerPrefix+"X-Sum", "2")
		}),
	})
}
