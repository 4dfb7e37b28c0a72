package authn

import (
	"net/url"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/registry/rbac"
)

func TestCheckURL(t *testing.T) {
	token := rbac.FormatToken(rbac.Entropy{1, 2, 3})
	escaped := strings.ReplaceAll(token, "_", "%5F")
	for target, rejected := range map[string]bool{
		"/api/v1/status?token=" + token:                           true,
		"/api/v1/status?a=1&x=" + escaped:                         true,
		"/api/v1/status?a=%zz;b=" + token:                         true,
		"/api/v1/status?" + token:                                 true,
		"/api/v1/config/" + escaped:                               true,
		"/api/v1/status?access_token=opaque":                      true,
		"/api/v1/status?id=eyJhbGciOiJub25lIn0.eyJzdWIiOiJjaSJ9.": true,
		"/api/v1/config/sct_limits?page_token=eyJhIjoxfQ":         false,
		"/api/v1/tokens/" + rbac.Accessor(token):                  false,
	} {
		u, err := url.Parse(target)
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckURL(u); fault.Is(err, fault.Invalid) != rejected {
			t.Errorf("%s: error = %v, want rejected = %t", target, err, rejected)
		}
	}
}

func TestCheckWrite(t *testing.T) {
	token := rbac.FormatToken(rbac.Entropy{1, 2, 3})
	for _, tt := range []struct {
		request proto.Message
		field   string
	}{
		{&pb.PutConfigRequest{Config: &pb.Config{Name: "a/" + token}}, "config.name"},
		{&pb.PutConfigRequest{Config: &pb.Config{Name: "a"}, Options: &pb.WriteOptions{RequestId: token[:64]}}, "options.request_id"},
		{&pb.PutConfigRequest{Config: &pb.Config{Name: "a", Value: []byte(token)}}, ""},
		{&pb.CreateTokenRequest{Name: "ci", Description: "replaces " + token}, "description"},
		{&pb.RegisterInstanceRequest{Instance: &pb.Instance{Tags: []string{"a", token}}}, "instance.tags"},
		{&pb.RegisterInstanceRequest{Instance: &pb.Instance{Metadata: map[string]string{"a": token}}}, "instance.metadata"},
		{&pb.RegisterInstanceRequest{Instance: &pb.Instance{Metadata: map[string]string{token: "a"}}}, "instance.metadata"},
		{&pb.RevokeTokenRequest{Name: token}, ""},
	} {
		field := ""
		if e, ok := fault.As(CheckWrite(tt.request)); ok {
			field = e.Field
		}
		if field != tt.field {
			t.Errorf("%v: rejected field %q, want %q", tt.request, field, tt.field)
		}
	}
	request := &pb.DeleteConfigRequest{Name: "a", Options: &pb.WriteOptions{Message: "with " + token}}
	if err := CheckWrite(request); err != nil || request.GetOptions().GetMessage() != "with "+redact.Tokens(token) {
		t.Errorf("message %q, error %v", request.GetOptions().GetMessage(), err)
	}
}
