// Package render executes Go templates over config entries, feature flags, services and secrets.
//
// A render returns the whole output or an error. It loads data when the template asks for it, so a
// name can depend on another value. Its time and output are bounded, and its errors do not contain
// values. A Template is safe for concurrent use.
package render

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"strings"
	"text/template"
	"text/template/parse"
	"time"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

// MaxOutput is the size limit of a rendered file.
const MaxOutput = 64 << 20

// timeLimit bounds a render, not counting the time that it waits for data.
const timeLimit = 30 * time.Second

// The functions that instrument inserts.
const printFunc, tickFunc = "_print", "_tick"

// Template is a parsed template.
type Template struct {
	parsed      *template.Template
	text        string
	usesSecrets bool
}

// UsesSecrets reports whether the function secret appears in the template, even if it is never called.
func (t *Template) UsesSecrets() bool { return t.usesSecrets }

// Inputs are what a template can read.
type Inputs struct {
	Store     data.Reader
	LookupEnv func(name string) (string, bool)
}

// Parse parses a template. The name appears in errors. Empty delimiters mean {{ and }}.
func Parse(name, text, left, right string) (*Template, error) {
	funcs := new(execution).funcs()
	try := func() (*template.Template, error) {
		return template.New(name).Delims(left, right).Funcs(transforms).Funcs(funcs).Parse(text)
	}
	parsed, err := try()
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s", strings.TrimPrefix(err.Error(), "template: ")).
			WithHint("see docs/reference/templates.md")
	}
	for _, t := range parsed.Templates() {
		instrument(t.Root, true)
	}
	delete(funcs, secretFunc)
	_, err = try() // the parser finds every use of an undefined function
	return &Template{parsed: parsed, text: text, usesSecrets: err != nil}, nil
}

// instrument passes everything that a list prints through printFunc, because text/template would
// print "<no value>" and Go syntax. It adds tickFunc to lists that can repeat, because an execution
// cannot be canceled otherwise.
func instrument(list *parse.ListNode, repeats bool) {
	if list == nil {
		return
	}
	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.ActionNode:
			if len(n.Pipe.Decl) == 0 {
				n.Pipe.Cmds = append(n.Pipe.Cmds, call(printFunc, n.Pos))
			}
		case *parse.IfNode:
			instrument(n.List, false)
			instrument(n.ElseList, false)
		case *parse.WithNode:
			instrument(n.List, false)
			instrument(n.ElseList, false)
		case *parse.RangeNode:
			instrument(n.List, true)
			instrument(n.ElseList, false)
		}
	}
	if repeats {
		pipe := &parse.PipeNode{NodeType: parse.NodePipe, Pos: list.Pos, Cmds: []*parse.CommandNode{call(tickFunc, list.Pos)}}
		list.Nodes = append([]parse.Node{&parse.ActionNode{NodeType: parse.NodeAction, Pos: list.Pos, Pipe: pipe}}, list.Nodes...)
	}
}

func call(name string, at parse.Pos) *parse.CommandNode {
	return &parse.CommandNode{NodeType: parse.NodeCommand, Pos: at, Args: []parse.Node{parse.NewIdentifier(name).SetPos(at)}}
}

// Render executes the template. It returns the keys that the template read even if it fails,
// because a change to one of them may fix it.
func (t *Template) Render(ctx context.Context, in Inputs) (output []byte, used map[data.Key]bool, err error) {
	e := &execution{ctx: ctx, in: in, text: t.text, used: map[data.Key]bool{}, values: map[data.Key]any{}, deadline: time.Now().Add(timeLimit)}
	clone, err := t.parsed.Clone()
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, err, "cannot copy the template")
	}
	var out limitedBuffer
	err = clone.Option("missingkey=error").Funcs(e.funcs()).Execute(&out, map[string]any{})
	if errors.Is(err, data.ErrNoLabels) { // they need a further permission, so they are loaded only now
		out.data.Reset()
		e.labeled = true
		err = clone.Execute(&out, map[string]any{})
	}
	if err != nil {
		return nil, e.used, e.explain(err)
	}
	return out.data.Bytes(), e.used, nil
}

// execution is the state of one render.
type execution struct {
	ctx      context.Context
	in       Inputs
	deadline time.Time
	used     map[data.Key]bool
	// values makes repeated reads of a key agree.
	values map[data.Key]any
	// labeled is set once the template has asked for the tags or the metadata of an endpoint.
	labeled bool
	// text is the source of the template.
	text string
	// revealed is set once the template has read a secret, and conceal if the error of the last lookup
	// could contain a part of one.
	revealed, conceal bool
}

func (e *execution) tick() (string, error) {
	if time.Now().After(e.deadline) {
		e.mayQuote()
		return "", fault.New(fault.Invalid, "the template ran for more than %v", timeLimit)
	}
	return "", e.ctx.Err()
}

type limitedBuffer struct{ data bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.data.Len()+len(p) > MaxOutput {
		return 0, errTooLarge
	}
	return b.data.Write(p)
}

var errTooLarge = fault.New(fault.TooLarge, "the output is larger than %s", fault.Size(MaxOutput))

var (
	// quotesValue matches the messages of text/template that include a value.
	quotesValue = regexp.MustCompile(`(?s)(range can't iterate over|if/with can't use|can't use|index out of range:|invalid slice index:) .*`)
	// boilerplate matches what a message repeats, and the names of inserted functions.
	boilerplate = regexp.MustCompile(`^template: |executing "[^"]*" |error calling \w+: |at <_\w+>: `)
)

// explain converts an error of text/template. It keeps the kind of a failed load.
func (e *execution) explain(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	if cause, ok := fault.As(err); ok {
		text := err.Error()
		place := boilerplate.ReplaceAllString(text[:max(0, strings.LastIndex(text, cause.Error()))], "")
		if e.conceal && !errors.Is(err, errTooLarge) {
			return concealed(place, cause.Kind)
		}
		return &fault.Error{Kind: cause.Kind, Message: place + cause.Message, Hint: cause.Hint}
	}
	text := boilerplate.ReplaceAllString(err.Error(), "")
	return fault.New(fault.Invalid, "%s", quotesValue.ReplaceAllString(text, "$1 this value"))
}
