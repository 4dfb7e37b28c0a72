// Package signedhook signs HTTP requests as Standard Webhooks specifies, and describes their failures
// without repeating anything that the receiver sent. It has no state.
package signedhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
)

const maxProblem = 512

// Sign adds the ID, the time and one signature for each key to the header of a request.
func Sign(header http.Header, id string, body []byte, now time.Time, keys ...[]byte) {
	timestamp, signatures := strconv.FormatInt(now.Unix(), 10), make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	header.Set("Webhook-Id", id)
	header.Set("Webhook-Timestamp", timestamp)
	header.Set("Webhook-Signature", strings.Join(signatures, " "))
}

// Rejection describes a status code, or returns "" if it means success.
func Rejection(status int) string {
	if status/100 == 2 {
		return ""
	}
	problem := strings.TrimSpace(fmt.Sprintf("the receiver responded with %d %s", status, http.StatusText(status)))
	if status/100 == 3 {
		problem += "; redirects are not followed, so set url to the final address"
	}
	return problem
}

// Describe describes a request that had no response. The errors of net/http quote what the peer sent,
// so only the errors of other layers are repeated.
func Describe(err error) string {
	if cause, ok := LocalCause(err); ok {
		return cause
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "the receiver closed the connection without a response"
	}
	return "the receiver did not send a valid HTTP response; check the scheme and port of the URL"
}

// LocalCause describes the cause of an error, if that is in the address filter, the network or TLS.
func LocalCause(err error) (string, bool) {
	if e, ok := fault.As(err); ok {
		return Text(e), true
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return Text(e), true
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return Text(e), true
	}
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return Text(e), true
	}
	return "", false
}

// Text returns an error as a bounded text for a status.
func Text(err error) string {
	text := err.Error()
	if e, ok := fault.As(err); ok {
		if text = e.Message; e.Hint != "" {
			text += "; " + e.Hint
		}
	}
	return strings.ToValidUTF8(text[:min(len(text), maxProblem)], "?")
}
