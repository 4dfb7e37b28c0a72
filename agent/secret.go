package agent

import (
	"cmp"
	"context"
	"io/fs"
	"slices"

	"supercluster/agent/render"
	"supercluster/internal/base/fault"
)

// secretMode is the default mode of a file whose template uses secrets.
const secretMode = 0o600

// usesSecrets depends only on the text of the template, so that the data cannot change the mode of a file.
func (f *file) usesSecrets() bool { return f.parsed != nil && f.parsed.UsesSecrets() }

// mode returns the mode of the file, or 0 to keep it.
func (f *file) mode() fs.FileMode {
	if f.usesSecrets() {
		return cmp.Or(f.Mode, secretMode)
	}
	return f.Mode
}

// checkMode rejects a mode that would give all users access to secrets.
func (f *file) checkMode() error {
	if f.usesSecrets() && f.Mode&0o007 != 0 {
		return fault.New(fault.Invalid, "the template of %s uses secrets, so its mode must not give access to other users, as %04o does", f.Destination, f.Mode).
			WithHint("remove mode, or use 0640 for a group")
	}
	return nil
}

// seesSecrets reports whether a command belongs to a file with secrets. Programs quote the lines that
// they cannot parse, so the output of such a command must not reach the log.
func (a *Agent) seesSecrets(c Command) bool {
	return slices.ContainsFunc(a.files, func(f *file) bool {
		return f.usesSecrets() && (f.Check.Line == c.Line || f.Reload.Line == c.Line)
	})
}

// preview returns the output of a successful render, with placeholders instead of secrets.
func (a *Agent) preview(ctx context.Context, f *file, out output) string {
	if !f.usesSecrets() {
		return string(out.content)
	}
	content, _, err := f.parsed.Render(ctx, render.Inputs{Store: render.Masked(out.reading), LookupEnv: a.lookupEnv})
	if err != nil { // for example, the template decodes a value
		return "(the template is valid, but its output cannot be shown without the values of its secrets)\n"
	}
	return string(content)
}
