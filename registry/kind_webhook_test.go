package registry

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

func webhookSecret(size int) string {
	return "whsec_" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("private!"), 9)[:size])
}

func TestWebhook_Validation(t *testing.T) {
	valid := &pb.Webhook{Name: "a", Url: "https://hooks.example/a?b=c", Kinds: []string{"config"}, Secret: webhookSecret(32)}
	for _, tt := range []struct {
		change *pb.Webhook
		want   string
	}{
		{&pb.Webhook{Url: "HTTP://[2001:db8::1]:8080", Kinds: []string{"health", "instance", "webhook"}}, ""},
		{&pb.Webhook{Secret: "\ufeff" + webhookSecret(24) + "\r\n", PreviousSecret: webhookSecret(64)}, ""},
		{&pb.Webhook{Url: "hooks.example/private"}, "must be an http or https URL"},
		{&pb.Webhook{Url: "file:///private"}, "must be an http or https URL"},
		{&pb.Webhook{Url: "https://a.example/private\r\nX: y"}, "must be an http or https URL"},
		{&pb.Webhook{Url: "https://me:private@a.example"}, "user name or password"},
		{&pb.Webhook{Url: "https://a.example/#private"}, "fragment"},
		{&pb.Webhook{Url: "https://a.example/?private a"}, "printable ASCII"},
		{&pb.Webhook{Url: "https://a.example:65536"}, "port between"},
		{&pb.Webhook{Url: "https://a.example/" + strings.Repeat("private", 300)}, "the limit is 2048"},
		{&pb.Webhook{Kinds: []string{"config"}}, "listed twice"},
		{&pb.Webhook{Kinds: []string{"*"}}, "webhook.kinds[1]"},
		{&pb.Webhook{Kinds: []string{"binding"}}, "not a kind that a webhook can select"},
		{&pb.Webhook{Kinds: []string{"rollout"}}, "not a kind that a webhook can select"},
		{&pb.Webhook{Secret: "private"}, "must be whsec_"},
		{&pb.Webhook{Secret: "v1," + webhookSecret(32)}, "must be whsec_"},
		{&pb.Webhook{Secret: "whsec_private!"}, "must be whsec_"},
		{&pb.Webhook{Secret: webhookSecret(23)}, "has 23 bytes"},
		{&pb.Webhook{PreviousSecret: webhookSecret(65)}, "previous_secret: has 65 bytes"},
		{&pb.Webhook{Timeout: durationpb.New(time.Minute)}, "exceeds the maximum"},
		{&pb.Webhook{Batch: 1001}, "the limit is 1000"},
		{&pb.Webhook{Ca: "text"}, "webhook.ca"},
		{&pb.Webhook{Url: "http://a.example", Ca: "text"}, "requires an https URL"},
	} {
		m := proto.CloneOf(valid)
		proto.Merge(m, tt.change)
		err := CheckWrite(m)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.change, err, tt.want)
		}
		if err != nil && (strings.Contains(err.Error(), "private") || strings.Contains(err.Error(), "cHJpdmF0")) {
			t.Errorf("the error repeats a secret: %v", err)
		}
	}
	for _, m := range []*pb.Webhook{
		{Name: "a", Url: valid.GetUrl()},
		{Name: "a", Kinds: valid.GetKinds()},
		{Name: "a", Url: valid.GetUrl(), Kinds: valid.GetKinds(), PreviousSecret: valid.GetSecret()},
	} {
		if CheckWrite(m) == nil {
			t.Errorf("%v is accepted", m)
		}
	}
	if _, leaves := record.ClassOf(record.KindWebhook, record.FeatureLevel); leaves {
		t.Error("webhooks are exported")
	}
}

// Whatever a damaged secret or URL is, it is rejected, or else it can be used.
func TestWebhook_DamagedInput(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	damage := func(text string) string {
		const alphabet = " \r\n=+/:@#%[]?.a0\x00\xff"
		at := random.IntN(len(text))
		return text[:at] + string(alphabet[random.IntN(len(alphabet))]) + text[at+random.IntN(2):]
	}
	accepted := 0
	for range 5000 {
		m := &pb.Webhook{Url: damage("http://localhost:80/a"), Kinds: []string{"config"}, Secret: damage(webhookSecret(32))}
		if normalWebhook(m) != nil {
			continue
		}
		accepted++
		valid.NamesLoopback(m.GetUrl()) // it panics if the URL does not parse
		if _, err := webhookKey("", m.GetSecret()); err != nil || strings.ContainsAny(m.GetSecret()+m.GetUrl(), " \r\n\x00") {
			t.Fatalf("%v is accepted: %v", m, err)
		}
	}
	if accepted < 50 {
		t.Errorf("only %d inputs were accepted", accepted)
	}
}
