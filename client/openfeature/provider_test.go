package openfeature_test

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	of "github.com/open-feature/go-sdk/openfeature"
	"go.uber.org/goleak"

	"supercluster/client"
	"supercluster/client/openfeature"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/wait"
)

// The SDK starts a goroutine when it is imported, and another after each Shutdown.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/open-feature/go-sdk/openfeature.(*eventExecutor).startEventListener.func1.1"))
}

func connect(t *testing.T, server *fakeserver.Server) *client.Client {
	c, err := client.New(client.Config{Servers: []string{server.Address}, Timeout: time.Minute})
	must.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func putCheckout(region *fakeserver.Region, variant string) {
	region.Commit("flag", fakeserver.JSON("checkout",
		`{"name":"checkout","variants":{"on":true,"off":false},"default_variant":"`+variant+`"}`))
}

type evaluation struct {
	Context         map[string]any
	Variant, Reason string
	Value           any
}

// both evaluates a flag with a handle of the client and with the provider.
func both[T any](
	t *testing.T, want evaluation, handle *client.Flag[T], provided of.GenericResolutionDetail[T],
) {
	t.Helper()
	d := handle.Details(want.Context)
	for _, got := range []evaluation{
		{want.Context, d.Variant, d.Reason, d.Value},
		{want.Context, d.Variant, d.Reason, handle.For(want.Context)},
		{want.Context, provided.Variant, string(provided.Reason), provided.Value},
	} {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestVectors(t *testing.T) {
	var vectors struct {
		Cases, Invalid []struct {
			Name        string
			Flag        json.RawMessage
			Evaluations []evaluation
		}
	}
	data, err := os.ReadFile("../flags/testdata/vectors.json")
	must.NoError(t, errors.Join(err, json.Unmarshal(data, &vectors)))
	if len(vectors.Cases) == 0 || len(vectors.Invalid) == 0 {
		t.Fatal("no vectors")
	}
	region := fakeserver.New()
	c := connect(t, region.Serve(t))
	p := openfeature.NewProvider(c)
	must.NoError(t, p.Init(of.EvaluationContext{})) // nothing reads its events, which must not stop the updates
	defer p.Shutdown()
	set, err := c.Flags(t.Context())
	must.NoError(t, err)
	put := func(definition json.RawMessage) {
		revision := region.Commit("flag", fakeserver.JSON("f", string(definition)))
		wait.For(t, time.Minute, "the flag", func() bool { return set.Status().Revision == revision })
	}
	for _, vector := range vectors.Cases {
		put(vector.Flag)
		t.Run(vector.Name, func(t *testing.T) {
			for _, e := range vector.Evaluations {
				switch ctx := t.Context(); value := e.Value.(type) {
				case bool:
					both(t, e, set.Bool("f", !value), p.BooleanEvaluation(ctx, "f", !value, e.Context))
				case string:
					both(t, e, set.String("f", "fallback"), p.StringEvaluation(ctx, "f", "fallback", e.Context))
				case float64:
					both(t, e, set.Float("f", -7), p.FloatEvaluation(ctx, "f", -7, e.Context))
				default:
					both(t, e, set.Object("f", nil), p.ObjectEvaluation(ctx, "f", nil, e.Context))
				}
			}
		})
	}
	for _, vector := range vectors.Invalid {
		if put(vector.Flag); !errors.Is(set.Status().Err, client.ErrDecode) {
			t.Errorf("%s: the definition was accepted", vector.Name)
		}
	}
}

func awaitState(t *testing.T, sdk *of.Client, state of.State) {
	t.Helper()
	wait.For(t, time.Minute, "the state "+string(state), func() bool { return sdk.State() == state })
}

func TestProvider_WithTheSDK(t *testing.T) {
	region := fakeserver.New()
	server := region.Serve(t)
	putCheckout(region, "off")
	region.Commit("flag", fakeserver.JSON("size", `{"name":"size","variants":{"s":1,"l":9},"default_variant":"s",
		"rules":[{"name":"ann","when":[{"attribute":"targetingKey","in":["ann"]}],"variant":"l"}]}`))
	must.NoError(t, of.SetProviderAndWait(openfeature.NewProvider(connect(t, server))))
	defer of.Shutdown()
	sdk, ann := of.NewDefaultClient(), of.NewEvaluationContext("ann", nil)

	if d, err := sdk.IntValueDetails(t.Context(), "size", 0, ann); err != nil || d.Value != 9 || d.FlagMetadata["rule"] != "ann" {
		t.Errorf("details %+v, error %v", d, err)
	}
	for name, code := range map[string]of.ErrorCode{"missing": of.FlagNotFoundCode, "size": of.TypeMismatchCode} {
		if d, _ := sdk.BooleanValueDetails(t.Context(), name, true, ann); !d.Value || d.ErrorCode != code {
			t.Errorf("%s: details %+v", name, d)
		}
	}

	changes := make(chan []string, 1)
	sdk.AddHandler(of.ProviderConfigChange, new(func(e of.EventDetails) { changes <- e.FlagChanges }))
	putCheckout(region, "on")
	if names := <-changes; !slices.Equal(names, []string{"checkout"}) {
		t.Errorf("the event names %q", names)
	}
	server.Stop()
	awaitState(t, sdk, of.StaleState)
	if !sdk.Boolean(t.Context(), "checkout", false, ann) {
		t.Error("the last value is not served during an outage")
	}
	server.Down.Store(false)
	awaitState(t, sdk, of.ReadyState)
}

// Other providers stop applying updates after a failed Init, or cannot be initialized twice.
func TestProvider_RecoversAndRestarts(t *testing.T) {
	region := fakeserver.New()
	server := region.Serve(t)
	server.Token.Store(new("secret"))
	p := openfeature.NewProvider(connect(t, server))
	if err := of.SetProviderAndWait(p); err == nil {
		t.Fatal("Init succeeded without a token")
	}
	defer of.Shutdown()
	server.Token.Store(nil)
	awaitState(t, of.NewDefaultClient(), of.ReadyState)
	follows := func(variant string) {
		putCheckout(region, variant)
		wait.For(t, time.Minute, "the change", func() bool { return p.BooleanEvaluation(t.Context(), "checkout", false, nil).Variant == variant })
	}
	follows("on")
	follows("off")
	of.Shutdown()
	if code := p.BooleanEvaluation(t.Context(), "checkout", false, nil).ResolutionDetail().ErrorCode; code != of.ProviderNotReadyCode {
		t.Errorf("after Shutdown, the error code is %q", code)
	}
	must.NoError(t, of.SetProviderAndWait(p))
	follows("on")
}
