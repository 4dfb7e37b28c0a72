package cli

import (
	"bytes"
	"testing"

	"supercluster/internal/base/fault"
)

// TestTextOfUsers: what people name things moves no terminal.
func TestTextOfUsers(t *testing.T) {
	const name = "web\nsecond \x1b[31mred"
	var out bytes.Buffer
	a := App{Out: &out, Err: &out}
	a.Flags.Output = OutputTable
	tb := Table{Header: []string{"NAME"}}
	tb.Add(name)
	tb.Note("note %s:\n%s", name, []byte("1\n\t2\x1b"))
	if err := tb.write(&out, false); err != nil {
		t.Fatal(err)
	}
	a.Say("said %s", name)
	a.Remark("remark %s", name)
	Report(&out, fault.New(fault.Invalid, "%s", name))
	Report(&out, fault.List(fault.Invalid, []string{name, "two"}))
	const shown = `web\nsecond \x1b[31mred`
	want := "NAME\n" + shown + "\nnote " + shown + ":\n1\n\t2\\x1b\nsaid " + shown + "\nremark " + shown + "\nerror: " + shown + "\nerror: " + shown + "\nerror: two\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}
