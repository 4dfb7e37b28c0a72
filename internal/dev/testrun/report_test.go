package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestTranslate(t *testing.T) {
	in := `go: a line of the go command
{"Action":"build-output","ImportPath":"m/broken","Output":"broken.go:3: undefined: x\n"}
{"Action":"start","Package":"m/a"}
{"Action":"run","Package":"m/a","Test":"TestFine"}
{"Action":"output","Package":"m/a","Test":"TestFine","Output":"=== RUN   TestFine\n"}
{"Action":"output","Package":"m/a","Test":"TestFine","Output":"    a_test.go:1: chatter\n"}
{"Action":"output","Package":"m/a","Test":"TestFine","Output":"--- PASS: TestFine (0.00s)\n"}
{"Action":"output","Package":"m/a","Test":"TestFine","Output":"            > [!envoy] skip 'SKIP: no Envoy'\n"}
{"Action":"pass","Package":"m/a","Test":"TestFine"}
{"Action":"output","Package":"m/a","Test":"TestAway","Output":"    a_test.go:9: SKIP: no dig: install dnsutils\n"}
{"Action":"output","Package":"m/a","Test":"TestAway","Output":"--- SKIP: TestAway (0.00s)\n"}
{"Action":"skip","Package":"m/a","Test":"TestAway"}
{"Action":"output","Package":"m/a","Output":"PASS\n"}
{"Action":"output","Package":"m/a","Output":"ok  \tm/a\t0.1s\n"}
{"Action":"pass","Package":"m/a"}
{"Action":"output","Package":"m/none","Output":"?   \tm/none\t[no test files]\n"}
{"Action":"skip","Package":"m/none"}
{"Action":"output","Package":"m/b","Test":"TestBad","Output":"=== RUN   TestBad\n"}
{"Action":"output","Package":"m/b","Test":"TestBad","Output":"    b_test.go:2: 1 is not 2\n"}
{"Action":"output","Package":"m/b","Test":"TestBad","Output":"--- FAIL: TestBad (0.00s)\n"}
{"Action":"fail","Package":"m/b","Test":"TestBad"}
{"Action":"output","Package":"m/b","Test":"TestDies","Output":"panic: no end\n"}
{"Action":"output","Package":"m/b","Output":"FAIL\tm/b\t0.1s\n"}
{"Action":"fail","Package":"m/b"}
`
	want := `go: a line of the go command
broken.go:3: undefined: x
SKIP: m/a TestAway: no dig: install dnsutils
[1/3] ok  	m/a	0.1s
[2/3] ?   	m/none	[no test files]
    b_test.go:2: 1 is not 2
--- FAIL: TestBad (0.00s)
panic: no end
FAIL	m/b	0.1s
FAILED: m/b TestBad
1 passed, 1 failed, 1 skipped
`
	var got strings.Builder
	p := newPrinter(&got, 3)
	err := p.follow(strings.NewReader(in))
	p.summarize()
	if err != nil || got.String() != want {
		t.Errorf("%v\n--- got\n%s--- want\n%s", err, got.String(), want)
	}
}

func TestTranslate_KeepsTheNewest(t *testing.T) {
	p := &printer{kept: map[name]string{}}
	at := name{"m/a", "TestLong"}
	for range 100 {
		p.output(at, strings.Repeat("x", maxKept/10)+"\n")
	}
	p.output(at, "the end\n")
	if kept := p.kept[at]; len(kept) != maxKept || !strings.HasSuffix(kept, "the end\n") {
		t.Errorf("%d bytes are kept", len(kept))
	}
}

func TestFollow_ReportsProgressDuringSilence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		in, events := io.Pipe()
		go func() {
			defer events.Close()
			time.Sleep(maxSilence + time.Second)
			fmt.Fprintln(events, `{"Action":"run","Package":"m/a","Test":"TestSlow"}`)
			time.Sleep(maxSilence)
		}()
		var got strings.Builder
		if err := newPrinter(&got, 1).follow(in); err != nil || got.String() != "[0/1] compiling\n[0/1] running TestSlow\n" {
			t.Errorf("%v\n%s", err, &got)
		}
	})
}
