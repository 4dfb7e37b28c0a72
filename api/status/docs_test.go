package status

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

var update = flag.Bool("update", false, "write docs/reference/errors.md from the table")

const docsPath = "../../docs/reference/errors.md"

// docs/reference/errors.md is generated from the table.
func TestDocs_ListEveryKind(t *testing.T) {
	want := page()
	if *update {
		if err := os.WriteFile(docsPath, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got := testio.ReadFile(t, docsPath)
	if !bytes.Equal(got, want) {
		t.Error("docs/reference/errors.md is out of date: go test ./api/status -update")
	}
}

// page renders the document. In the templates, ´ stands for a backquote.
func page() []byte {
	var b bytes.Buffer
	b.WriteString(pageHead)
	for _, k := range fault.Kinds() {
		retry := "no"
		if k.Retryable() {
			retry = "yes"
		}
		row := Of(k)
		fmt.Fprintf(&b, "| `%s` | %s | `%s` | %d | %d | %s |\n", k, retry, row.Code, row.HTTP, row.Exit, row.Help)
	}
	b.WriteString(pageReasons)
	httpOnly := fault.ReasonDoc{
		Reason:  unknownPath,
		Meaning: "The HTTP API does not have the path of the request. Check the URL of the server.",
	}
	for _, r := range append([]fault.ReasonDoc{httpOnly}, fault.Reasons()...) {
		of := "error"
		if r.Warning {
			of = "warning"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", r.Reason, of, r.Meaning)
	}
	b.WriteString(pageTail)
	return bytes.ReplaceAll(b.Bytes(), []byte("´"), []byte("`"))
}

const pageHead = `# Errors

Every error has a kind and a message, which are the same over gRPC, over HTTP and on the command line.
Programs should check the kind and the [reason code](#reason-codes); the message is meant for people and may change between releases.
This page is generated from the table in ´api/status´ (´go test ./api/status -update´).

## Error kinds and exit codes

| kind | retry | gRPC code | HTTP | exit code | meaning and fix |
|---|---|---|---|---|---|
`

const pageReasons = `
Exit code 0 means success. Over HTTP, a failed ´If-Match´ or ´If-None-Match´ condition returns 412 instead of 409.

## Reason codes

Some errors and warnings have a reason code, which keeps its meaning in all releases. Some codes come with details, which are named
below. Servers of release 0.5.0 send no codes; the CLI and the Go client derive them from the messages of that release.

- An HTTP error and a ´DocumentError´ have the fields ´reason´ and ´details´. Over gRPC, they are in the metadata of ´ErrorInfo´.
- ´CheckResources´ and ´DeleteResource´ return ´warning_reasons´ beside ´warnings´, and so does ´apply -o json´.
- With ´-o json´, a command that fails with a reason code ends its standard error with the line ´{"error": {...}}´.

| reason | of | meaning and details |
|---|---|---|
`

const pageTail = `
## gRPC error details

An error is a ´google.rpc.Status´ with these details:

| detail | contents |
|---|---|
| ´ErrorInfo´ | ´reason´ is the kind and ´domain´ is ´supercluster´. The metadata can have ´revision´, ´hint´, ´reason´ and ´detail_NAME´. |
| ´BadRequest´ | The invalid field. |
| ´RetryInfo´ | The delay before a retry. |
| ´RequestInfo´ | The request ID. |

## HTTP error responses

´´´json
{"kind": "compacted", "message": "revision 7 has been compacted", "hint": "read the current state, then watch from the next revision; the oldest retained revision is 9", "revision": "9", "request_id": "5f0c…"}
´´´

´field´, ´hint´, ´reason´, ´details´, ´revision´ and ´retry_after_seconds´ are omitted when they are empty.
The ´Retry-After´ header is set
when the delay is known. A watch that fails after its first line ends with the line ´{"error": {...}}´.

## Retrying writes

If the response to a write is lost, the error kind is ´outcome-unknown´: the write may have been applied. A write that
sets ´options.request_id´ can be retried with the same ID and is applied only once. If the write had no ID, read the
record to check.

An ID belongs to one request. If that request was already applied, the region writes nothing, and sets ´header.duplicate´ in the
response. A [different request](api.md#idempotent-retries) with the same ID fails with ´conflict´.

Every command that writes accepts ´--request-id´. Without the flag, the command generates an ID and prints it in the
error if the outcome is unknown; repeat the command with that ID. ´apply´ derives the ID of each transaction from the
command's ID and the documents in the transaction. A retry therefore writes only the transactions that are missing or
that contain a changed document.

A region remembers the last 100,000 request IDs of each tenant. A later retry is rejected with
´idempotency-expired´ if a command generated the ID. An ID that you chose is treated as new.

## Finding a request in the server log

The ´X-Request-Id´ header (´x-request-id´ metadata over gRPC) identifies a call in the server log. It is unrelated to
´options.request_id´ and does not prevent duplicate writes.
`
