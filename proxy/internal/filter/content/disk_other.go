//go:build !linux

package content

import (
	"errors"
	"os"
)

func openWithoutLinks(string) (*os.File, error) { return nil, errors.ErrUnsupported }
