// Package faults has a fault for each kind of analyzer. tools/lint.sh expects exactly the findings that the comments name.
package faults

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"time"
)

func forgotten() {} // want U1000

func logf(format string, args ...any) { fmt.Printf(format, args...) }

func AllCode(sync.Mutex) error { // want copylocks
	logf("%d", "text")           // want printf
	logf(fmt.Sprintf("text"), 1) // want S1039
	_ = strings.Title("text")    // want SA1019
	//lint:ignore SA1019 this directive hides the finding
	_ = strings.Title("text")
	return errors.New("Capitalized text") // want ST1005
}

func NewCode(err error, d time.Duration, names []string) error {
	os.Chdir("a") // want errcheck
	os.Chdir("b") //nolint:errcheck // this directive hides the finding
	os.Chdir("c") //nolint:misspell // want errcheck
	os.Remove("needs no check")
	n := 1 // want ineffassign
	n = 2
	fmt.Println(int(n))          // want unconvert
	fmt.Println(d * time.Second) // want durationcheck
	fmt.Println("recieve")       // want misspell
	for _, name := range names {
		name := name // want copyloopvar
		fmt.Println(name)
	}
	if err == os.ErrClosed { // want errorlint
		return fmt.Errorf("closed: %v", err) // want errorlint
	}
	return nil
}

// Objects requires resolved identifiers. Read may return io.EOF only unwrapped, so the comparison is correct.
func Objects(r io.Reader) bool {
	signals := make(chan os.Signal)
	//lint:ignore SA1017 vet reports the same
	signal.Notify(signals, os.Interrupt) // want sigchanyzer
	_, err := r.Read(nil)
	return err == io.EOF
}

// CatchUp ignores an error on a line that a function of this name has in release 0.2.0.
func CatchUp(cancel func() error) {
	defer cancel()
}
