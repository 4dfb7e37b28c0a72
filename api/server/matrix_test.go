//go:build integration

package server

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/limits/rule"
	"supercluster/test/testutil/testio"
)

// TestMatrix calls every method over gRPC and HTTP as each of matrixCallers, and compares the
// decisions with a golden file. No caller learns anything about a tenant other than its own.
func TestMatrix(t *testing.T) {
	w := newWorld(t)
	calls := w.callsOf(t, samples, false)
	lines := make([]string, len(calls))
	for _, writes := range []bool{false, true} {
		for i, c := range calls {
			if writes == (c.row != nil && c.row.Class == core.ClassWrite) {
				lines[i] = w.matrixLine(t, c)
			}
		}
	}
	w.wantAuditIsolated(t)
	wantMatrix(t, "testdata/permissions.txt", nil, lines)
}

// callerNames returns the columns of a matrix.
func callerNames(further []string) (names []string) {
	for _, caller := range matrixCallers {
		names = append(names, caller.name)
	}
	return append(names, further...)
}

// wantMatrix compares the lines of a matrix with its golden file.
func wantMatrix(t *testing.T, golden string, furtherCallers, lines []string) {
	t.Helper()
	header := fmt.Sprintf("%-66s", "method")
	for _, caller := range callerNames(furtherCallers) {
		header += fmt.Sprintf(" %-9s", caller)
	}
	got := strings.TrimSpace(header) + "\n" + strings.Join(lines, "\n") + "\n"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := testio.ReadFile(t, golden)
	if string(want) != got {
		changed := slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(string(want), line+"\n") })
		t.Errorf("the matrix differs from %s (review it, then run with -update):\n%s\n%s", golden, header, strings.Join(changed, "\n"))
	}
}

// wantAuditIsolated checks the entries that all calls have left in each tenant's audit log.
func (w *world) wantAuditIsolated(t *testing.T) {
	for caller, tenant := range map[string]string{"admin": shop, "rival": rival} {
		req := &pb.ListAuditEntriesRequest{}
		for more := true; more; more = req.GetPageToken() != "" {
			page, err := pb.NewAuditServiceClient(w.conn).ListAuditEntries(w.as(t.Context(), caller), req)
			if err != nil || req.GetPageToken() == "" && len(page.GetEntries()) == 0 {
				t.Fatalf("the audit log of %s: %v, %v", tenant, page, err)
			}
			for _, e := range page.GetEntries() {
				if secret := (outcome{text: e.String()}).reveals("", tenant); secret != "" || tenant == rival && strings.Contains(e.String(), shop) {
					t.Errorf("the audit log of %s reveals another tenant: %v", tenant, e)
				}
			}
			req.PageToken = page.GetNextPageToken()
		}
	}
}

// matrixCall is a sample with its method.
type matrixCall struct {
	sample
	row   *row   // nil for a path that is not a method
	route string // HTTP method and path pattern; empty if the method has none
}

// callsOf finds the method of each sample. It fails the test if a method has no row or no sample.
// onKeys selects the methods of TestMatrix_Keys instead of all others.
func (w *world) callsOf(t *testing.T, all []sample, onKeys bool) []matrixCall {
	t.Helper()
	if err := w.checkTable(); err != nil {
		t.Fatal(err)
	}
	calls := make([]matrixCall, len(all))
	for i, s := range all {
		calls[i] = w.callOf(t, s)
	}
	for _, r := range w.declaredRows() {
		if r.onKeys() == onKeys && !slices.ContainsFunc(calls, func(c matrixCall) bool { return c.row != nil && c.row.fullName == r.fullName }) {
			t.Errorf("%s has no sample request: add a line to matrix_samples_test.go", r.fullName)
		}
	}
	return calls
}

func (w *world) callOf(t *testing.T, s sample) matrixCall {
	t.Helper()
	name, _, _ := strings.Cut(s.method, " ")
	if strings.HasPrefix(name, "/") {
		return matrixCall{sample: s, route: "GET " + name}
	}
	c := matrixCall{sample: s}
	for full, r := range w.rows {
		if strings.HasSuffix(full, "."+name) {
			c.row = r
		}
	}
	if c.row == nil {
		t.Fatalf("there is no method %s", name)
	}
	for route, r := range w.rowsByRoute() {
		if r == c.row {
			c.route = route
		}
	}
	return c
}

// matrixLine makes a call as every caller, and returns its line of the golden file.
func (w *world) matrixLine(t *testing.T, c matrixCall) string {
	line := fmt.Sprintf("%-66s", c.method)
	for _, caller := range matrixCallers {
		outcomes := w.call(t, c, caller.name, shop)
		decision := outcomes[0].decision()
		line += fmt.Sprintf(" %-9s", decision)
		for _, o := range outcomes {
			invalid := o.kind == fault.Invalid.String() && !strings.Contains(c.method, "(invalid")
			if o.decision() != decision || invalid || o.kind == fault.Internal.String() {
				t.Errorf("%s as %s: %s over gRPC, but one response is %s", c.method, caller.name, decision, o.text)
			}
			if secret := o.reveals(c.method, caller.tenant); secret != "" {
				t.Errorf("%s reveals %q to %s: %q", c.method, secret, caller.name, o.text)
			}
		}
		if c.check != "" && caller.name != "nobody" && w.check(t, caller.name, c.check) != decision {
			t.Errorf("%s as %s: %s, but `rbac check %s` disagrees", c.method, caller.name, decision, c.check)
		}
		// The administrator has the permissions of all other callers. A reader's dry runs differ.
		if (caller.name == "admin" || caller.name == "reader") && strings.Contains(c.request, "$T") {
			w.wantIsolated(t, c, caller.name)
		}
	}
	return strings.TrimSpace(line)
}

var requestID = regexp.MustCompile(`"request_id":\s*"\w*"`)

// wantIsolated checks that a call aimed at another tenant is denied, and in the same words as one
// aimed at a tenant that does not exist.
func (w *world) wantIsolated(t *testing.T, c matrixCall, caller string) {
	absent := w.call(t, c, caller, ghost)
	for i, o := range w.call(t, c, caller, rival) {
		plain := func(o outcome) string {
			return requestID.ReplaceAllString(strings.ReplaceAll(o.text, ghost, rival), "")
		}
		if o.decision() != "deny" || strings.Contains(o.text, rivalMarker) || plain(o) != plain(absent[i]) {
			t.Errorf("%s as %s:\nof another tenant: %q\nof an absent tenant: %q", c.method, caller, o.text, absent[i].text)
		}
	}
}

// check returns the decision of `rbac check` in the shop.
func (w *world) check(t *testing.T, caller, arguments string) string {
	words := append(strings.Fields(arguments), "")
	resp, err := pb.NewRBACServiceClient(w.conn).CheckAccess(w.as(t.Context(), caller),
		&pb.CheckAccessRequest{Tenant: shop, Verb: words[0], Kind: words[1], Name: words[2]})
	if err != nil {
		t.Fatalf("rbac check %s: %v", arguments, err)
	}
	if resp.GetAllowed() {
		return "allow"
	}
	return "deny"
}

// outcome is the first response to a call.
type outcome struct {
	kind string // of the error; empty on success
	text string
}

func (o outcome) decision() string {
	switch o.kind {
	case fault.Unauthenticated.String():
		return "unauth"
	case fault.Denied.String():
		return "deny"
	}
	return "allow"
}

// reveals returns a string in the response that a caller of a tenant must not see.
func (o outcome) reveals(method, tenant string) string {
	other := rival
	if strings.HasPrefix(method, "AuditService/") {
		other += "/token" // the shop's log repeats the tenant names that its own callers tried
	}
	secrets := map[string][]string{shop: {other, rivalMarker}, rival: {shopMarker, shop + "/token"}, "": {shopMarker, rival, rivalMarker}}[tenant]
	if i := slices.IndexFunc(secrets, func(s string) bool { return strings.Contains(o.text, s) }); i >= 0 {
		return secrets[i]
	}
	return ""
}

// call makes a call over each protocol that serves it.
func (w *world) call(t *testing.T, c matrixCall, caller, tenant string) (all []outcome) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	request := strings.ReplaceAll(c.request, "$T", tenant)
	if c.row != nil {
		ctx := metadata.AppendToOutgoingContext(w.as(ctx, caller), rule.Metadata+"0", rule.Rule{Tenant: tenant, Namespace: "default", Policy: "api", Burst: 1000}.String())
		all = append(all, w.overGRPC(ctx, t, c.row.fullName, request))
	}
	if c.route != "" {
		all = append(all, w.overHTTP(ctx, t, caller, c.route, request))
	}
	if ctx.Err() != nil {
		t.Fatalf("%s as %s got no response", c.method, caller)
	}
	return all
}

func (w *world) overGRPC(ctx context.Context, t *testing.T, method, request string) outcome {
	t.Helper()
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	if err != nil {
		t.Fatal(err)
	}
	desc := found.(protoreflect.MethodDescriptor)
	in, out := parsed(t, dynamicpb.NewMessage(desc.Input()), request), dynamicpb.NewMessage(desc.Output())
	if err := exchangeOnce(ctx, w.conn, desc, method, in, out); err != nil {
		e, _ := fault.As(fromGRPC(err))
		return outcome{e.Kind.String(), fmt.Sprint(e.Kind, " ", e.Field, " ", e.Message, " ", e.Hint)}
	}
	wire, err := proto.Marshal(out) // strings are verbatim, also inside an Any
	if err != nil {
		t.Fatal(err)
	}
	if first := new(pb.SubscribeResponse); method == pb.SubscriptionService_Subscribe_FullMethodName && proto.Unmarshal(wire, first) == nil {
		if e := first.GetUpdates()[0].GetError(); e != nil {
			return outcome{e.GetKind(), e.GetMessage() + " " + e.GetHint()}
		}
	}
	return outcome{text: string(wire)}
}

// exchangeOnce sends one message to a method of any type and receives one.
func exchangeOnce(ctx context.Context, conn *grpc.ClientConn, desc protoreflect.MethodDescriptor, method string, in, out proto.Message) error {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err != nil {
		return err
	}
	// io.EOF only means that the server has ended the stream; RecvMsg tells why.
	if err := stream.SendMsg(in); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !desc.IsStreamingClient() || !desc.IsStreamingServer() {
		if err := stream.CloseSend(); err != nil {
			return err
		}
	}
	if err := stream.RecvMsg(out); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func (w *world) overHTTP(ctx context.Context, t *testing.T, caller, route, request string) outcome {
	t.Helper()
	method, path, body := httpForm(t, route, request)
	req, err := http.NewRequestWithContext(ctx, method, w.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if token := w.tokens[caller]; token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := w.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var text []byte
	if strings.Contains(path, "watch") || strings.HasPrefix(path, changesPath) {
		text, err = bufio.NewReader(resp.Body).ReadBytes('\n')
	} else {
		text, err = io.ReadAll(resp.Body)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	var failure struct {
		Kind  string
		Error struct{ Kind string } // of a stream
	}
	if resp.StatusCode != http.StatusOK && json.NewDecoder(bytes.NewReader(text)).Decode(&failure) != nil {
		t.Fatalf("%s: %d %s", route, resp.StatusCode, text)
	}
	if path == subscribePath && resp.StatusCode == http.StatusOK {
		if e := parsed(t, &pb.SubscribeResponse{}, string(text)).GetUpdates()[0].GetError(); e != nil {
			return outcome{e.GetKind(), e.GetMessage() + " " + e.GetHint()}
		}
	}
	if path == "/openapi.yaml" && resp.StatusCode == http.StatusOK {
		return outcome{} // it is static, and its prose may contain any word
	}
	return outcome{failure.Kind + failure.Error.Kind, string(text)}
}

var pathVariable = regexp.MustCompile(`{([a-z_.]+)[=*]*}`)

// httpForm moves the fields of a request into the path, and for methods without a body into the query.
func httpForm(t *testing.T, route, request string) (method, path, body string) {
	t.Helper()
	method, path, _ = strings.Cut(route, " ")
	var fields map[string]any
	if request == "" {
		return method, path, ""
	}
	if err := json.Unmarshal([]byte(request), &fields); err != nil {
		t.Fatal(err)
	}
	path = pathVariable.ReplaceAllStringFunc(path, func(variable string) string {
		name := pathVariable.FindStringSubmatch(variable)[1]
		if outer, inner, nested := strings.Cut(name, "."); nested {
			return fmt.Sprint(fields[outer].(map[string]any)[inner])
		}
		defer delete(fields, name)
		return fmt.Sprint(fields[name])
	})
	if method == http.MethodPut || method == http.MethodPost {
		return method, path, request
	}
	query := url.Values{}
	for name, value := range fields {
		nested, ok := value.(map[string]any)
		for inner, value := range nested {
			query.Set(name+"."+inner, fmt.Sprint(value))
		}
		if !ok {
			query.Set(name, fmt.Sprint(value))
		}
	}
	return method, path + "?" + query.Encode(), ""
}
