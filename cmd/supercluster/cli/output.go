package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"

	"supercluster/internal/base/fault"
)

// The forms of output.
const (
	// OutputTable is the default value of --output.
	OutputTable = "table"
	outputJSON  = "json"
	outputYAML  = "yaml"
)

// CheckOutput validates --output.
func (a *App) CheckOutput() error {
	form := a.Flags.Output
	if form == OutputTable || form == outputJSON || form == outputYAML {
		return nil
	}
	return fault.Field("--output", "%q is not one of table, json, yaml", form)
}

// Say prints a line on the standard output, unless the output is JSON or YAML.
func (a *App) Say(format string, args ...any) {
	if a.Flags.Output == OutputTable {
		fmt.Fprintln(a.Out, lines(format, args...))
	}
}

// Print prints a message in the format of --output. For a table, show fills in the rows.
func (a *App) Print(m proto.Message, show func(*Table)) error {
	if a.Flags.Output == OutputTable {
		var t Table
		show(&t)
		return t.write(a.Out, a.colour)
	}
	data, err := APIJSON(m)
	if err != nil {
		return err
	}
	return a.PrintJSON(data)
}

// PrintList prints messages as one list in the format of --output. For a table, show fills in the
// rows.
func PrintList[M proto.Message](a *App, items []M, show func(*Table)) error {
	return PrintEntries(a, items, true, show)
}

// emptyValue matches the field of an entry whose value was not read. It is never the first field, and
// a string cannot match, because its quotes are escaped.
var emptyValue = regexp.MustCompile(`,\s*"value":\s*""`)

// PrintEntries is PrintList for config entries and keys. If their values were not read, it omits them
// instead of printing empty ones.
func PrintEntries[M proto.Message](a *App, items []M, withValues bool, show func(*Table)) error {
	if a.Flags.Output == OutputTable {
		return a.Print(nil, show)
	}
	all := []byte("[")
	for i, m := range items {
		data, err := APIJSON(m)
		if err != nil {
			return err
		}
		if !withValues {
			data = emptyValue.ReplaceAll(data, nil)
		}
		if i > 0 {
			all = append(all, ',')
		}
		all = append(all, data...)
	}
	return a.PrintJSON(append(all, ']'))
}

// PrintPlain prints a value that is not an API message in the format of --output, or t for a
// table.
func (a *App) PrintPlain(v any, t *Table) error {
	if err := a.CheckOutput(); err != nil {
		return err
	}
	if a.Flags.Output == OutputTable {
		return t.write(a.Out, a.colour)
	}
	data, err := json.Marshal(v)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot print the response")
	}
	return a.PrintJSON(data)
}

// APIJSON encodes a message as the HTTP API does.
func APIJSON(m proto.Message) ([]byte, error) {
	data, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot print the response")
	}
	return data, nil
}

// PrintJSON prints a JSON document, indented or converted to YAML.
func (a *App) PrintJSON(data []byte) error {
	if a.terminal {
		data = fault.VisibleJSON(data)
	}
	text, err := a.DocumentText(data)
	if err != nil {
		return err
	}
	return a.PrintText(text) // YAML does not escape every character that a terminal interprets
}

// PrintText prints text unchanged, but escapes control characters if the output is a terminal.
func (a *App) PrintText(text []byte) error {
	if a.terminal {
		text = []byte(VisibleLines(string(text)))
	}
	_, err := a.Out.Write(text)
	return WriteError(err)
}

// noncharacters escapes two code points that JSON allows in a string. The conversion to YAML parses
// JSON as YAML, which rejects or changes these and some control characters.
var noncharacters = strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`)

// DocumentText indents a JSON document, or converts it to YAML if --output is yaml.
func (a *App) DocumentText(data []byte) ([]byte, error) {
	if a.Flags.Output == outputYAML {
		text, err := yaml.JSONToYAML([]byte(noncharacters.Replace(string(fault.VisibleJSON(data)))))
		if err != nil {
			return nil, fault.Wrap(fault.Internal, err, "cannot print the response as YAML")
		}
		return text, nil
	}
	var out bytes.Buffer
	if err := json.Indent(&out, data, "", "  "); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot print the response")
	}
	out.WriteByte('\n')
	return out.Bytes(), nil
}

// PrintLine shows a message as one line of JSON, for streams; YAML documents are separated by ---.
func (a *App) PrintLine(m proto.Message) error {
	data, err := APIJSON(m)
	if err != nil {
		return err
	}
	if a.Flags.Output == outputYAML {
		if _, err := io.WriteString(a.Out, "---\n"); err != nil {
			return WriteError(err)
		}
		return a.PrintJSON(data)
	}
	if a.terminal {
		data = fault.VisibleJSON(data)
	}
	var out bytes.Buffer
	if err := json.Compact(&out, data); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot print the response")
	}
	out.WriteByte('\n')
	_, err = a.Out.Write(out.Bytes())
	return WriteError(err)
}

// Remark prints a line on the standard error.
func (a *App) Remark(format string, args ...any) { fmt.Fprintln(a.Err, lines(format, args...)) }

// Warn prints the warnings about a record on the standard error.
func (a *App) Warn(kind, name string, warnings []string) {
	for _, w := range warnings {
		a.Remark("warning: %s %s: %s", kind, name, w)
	}
}

// WarnRoute prints the warnings about a route on the standard error.
// The name is empty if no route matches a request.
func (a *App) WarnRoute(name string, warnings []string) {
	if name != "" {
		a.Warn("route", name, warnings)
		return
	}
	for _, w := range warnings {
		a.Remark("warning: %s", w)
	}
}
