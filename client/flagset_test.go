package client_test

import (
	"testing"

	"supercluster/client"
	"supercluster/client/flags"
	"supercluster/test/testutil/fakeserver"
)

// The tests of client/openfeature run the shared vectors through a FlagSet.

func putFlag(f *fixture, name, fields string) {
	f.Commit("flag", fakeserver.JSON(name, `{"name":"`+name+`",`+fields+`}`))
}

const offByDefault = `"variants":{"on":true,"off":false},"default_variant":"off"`

func TestFlags_HandleFollowsTheDefinition(t *testing.T) {
	f := setup(t)
	set := must(f.client.Flags(t.Context()))(t)
	if must(f.client.Flags(t.Context()))(t) != set {
		t.Error("a second call returned another set")
	}
	var changes recorder[[]string]
	set.OnChange(changes.add)
	checkout, staff := set.Bool("checkout", true), flags.Context{"staff": true}
	equal(t, checkout.Details(nil), client.FlagDetails[bool]{Value: true, Reason: "ERROR", ErrorCode: client.FlagNotFound})

	putFlag(f, "checkout", offByDefault)
	awaitValue(t, checkout.Get, false)
	putFlag(f, "checkout", offByDefault+`,"rules":[{"name":"staff","when":[{"attribute":"staff","in":[true]}],"variant":"on"}]`)
	awaitValue(t, func() bool { return checkout.For(staff) }, true)
	equal(t, checkout.Get(), false)
	equal(t, checkout.Details(staff), client.FlagDetails[bool]{Value: true, Variant: "on", Reason: "TARGETING_MATCH", Rule: "staff"})

	putFlag(f, "checkout", offByDefault+`,"rules":[{"split":[{"variant":"on","percent":99}]}]`)
	awaitError(t, set.Status, client.ErrDecode)
	equal(t, checkout.Details(staff).Rule, "staff")
	equal(t, set.Names(), []string{"checkout"})

	f.Delete("flag", "checkout")
	awaitValue(t, checkout.Get, true)
	awaitValue(t, changes.all, [][]string{{"checkout"}, {"checkout"}, {"checkout"}})
}

func TestFlags_Types(t *testing.T) {
	f := setup(t)
	for name, value := range map[string]string{"a.whole": "3", "a.half": "0.5", "a.huge": "1e19", "a.list": "[1]", "b.text": `"x"`} {
		putFlag(f, name, `"variants":{"v":`+value+`},"default_variant":"v"`)
	}
	set := must(f.client.FlagsWithPrefix(t.Context(), "a."))(t)
	equal(t, set.Int("a.whole", -1).Get(), 3)
	equal(t, set.Float("a.whole", -1).Get(), 3)
	equal(t, set.Int("a.half", -1).Get(), -1)
	equal(t, set.Int("a.huge", -1).Get(), -1)
	equal(t, set.Object("a.list", nil).Get(), any([]any{1.0}))
	equal(t, set.Object("a.whole", nil).Details(nil).ErrorCode, client.FlagTypeMismatch)
	equal(t, set.String("b.text", "").Details(nil).ErrorCode, client.FlagNotFound)
}
