package traffic

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

const programName = "supercluster"

func proxyInstallCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "install DIR", Short: "Copy this program to a directory, so that it can run in Envoy's image",
		Long: `Copy this program to DIR/supercluster, where every user can run it. The directory must exist.

An init container uses this to pass the program through a volume to a container with Envoy's image.`,
		Example: "  supercluster proxy install /supercluster/bin",
		Args:    cli.Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := a.CheckOutput(); err != nil {
				return err
			}
			if err := installProgram(args[0]); err != nil {
				return err
			}
			path := filepath.Join(args[0], programName)
			var t cli.Table
			t.Note("installed %s", path)
			return a.PrintPlain(map[string]any{"path": path}, &t)
		},
	}
}

// installProgram copies the running program into a directory. It replaces an earlier copy, even one that is running.
func installProgram(dir string) error {
	if dir == "" {
		return fault.New(fault.Invalid, "the name of the directory is empty")
	}
	dir, err := config.Path(dir)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, programName)
	temporary := atomicfile.TempName(path)
	if err = copyProgram(temporary); err == nil {
		err = atomicfile.IgnoreDirSync(atomicfile.Rename(temporary, path))
	}
	if err != nil {
		_ = os.Remove(temporary) // it may not exist
		return fault.Wrap(fault.Invalid, err, "cannot install %s", path).WithHint("specify a writable directory that exists")
	}
	return nil
}

// copyProgram does not sync the copy. That would delay every pod, whose init containers run again after a reboot.
func copyProgram(path string) error {
	const mode = 0o755
	self, err := os.Executable()
	if err != nil {
		return err
	}
	from, err := os.Open(self)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Chmod(mode), to.Close())
}
