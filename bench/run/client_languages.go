package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"supercluster/bench/measure"
)

// languageReads runs the benchmark of each other library. It prints one line of JSON, with the time
// of a handle read and of the closest native read.
func languageReads(ctx context.Context) (rows []measure.Row, err error) {
	for _, l := range []struct{ directory, field, name, native string }{
		{"python", "handle_ns", "Python handle.value", "attribute read"},
		{"python", "get_ns", "Python handle.get()", "attribute read"},
		{"node", "handle_ns", "Node handle.get()", "property read"},
		{"rust", "handle_ns", "Rust handle.get()", "Arc clone and read"},
	} {
		run := exec.CommandContext(ctx, "client/"+l.directory+"/check.sh", "bench")
		run.Stderr = os.Stderr
		out, err := run.Output()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", run, err)
		}
		out = bytes.TrimSpace(out)
		var result map[string]any
		if err := json.Unmarshal(out[bytes.LastIndexByte(out, '\n')+1:], &result); err != nil {
			return nil, fmt.Errorf("%s: %w", run, err)
		}
		handle, _ := result[l.field].(float64)
		native, _ := result["native_ns"].(float64)
		if handle <= 0 || native <= 0 {
			return nil, fmt.Errorf("%s did not report %s and native_ns: %s", run, l.field, out)
		}
		row := measure.NewRow("cached: "+l.name, "ns", handle, native, l.native, 0, "")
		row.Bound = 2 * native
		rows = append(rows, row)
	}
	return rows, nil
}
