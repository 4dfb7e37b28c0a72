package archive

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"

	"filippo.io/age"

	"supercluster/internal/base/fault"
)

const ageMagic = "age-encryption.org/"

// Recipients parses public keys of age.
func Recipients(keys []string) ([]age.Recipient, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	//lint:ignore SA1019 Released configurations have X25519 recipients, which its successor rejects.
	all, err := age.ParseRecipients(strings.NewReader(strings.Join(keys, "\n")))
	if err != nil {
		return nil, fault.Field("recipients", "must all be age public keys")
	}
	return all, nil
}

// Encrypt runs write with a writer that encrypts to w for the recipients. Without any, it passes w itself.
func Encrypt(w io.Writer, recipients []age.Recipient, write func(io.Writer) error) error {
	if len(recipients) == 0 {
		return write(w)
	}
	sealed, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	if err := write(sealed); err != nil {
		return err
	}
	return sealed.Close()
}

// Decrypt returns the content of a file that may be encrypted. It closes the file if it fails.
func Decrypt(file io.ReadCloser, keys []age.Identity) (content io.ReadCloser, err error) {
	defer func() {
		if err != nil {
			file.Close()
		}
	}()
	in := bufio.NewReader(file)
	front, err := in.Peek(len(ageMagic))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case string(front) != ageMagic:
		return faultReader{in, file, func(err error) error { return err }}, nil
	case len(keys) == 0:
		return nil, fault.New(fault.Invalid, "the backup is encrypted").WithHint("use --age-key to specify a file that contains a recipient's private key")
	}
	plain, err := age.Decrypt(in, keys...)
	if err != nil {
		return nil, decryptFault(err)
	}
	return faultReader{plain, file, decryptFault}, nil
}

func decryptFault(err error) error {
	if _, known := fault.As(err); known || errors.Is(err, context.Canceled) {
		return err
	}
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
		return fault.New(fault.Denied, "the backup is encrypted for a different key").WithHint("use the private key of a recipient that was in the schedule when the backup was created")
	}
	return fault.New(fault.Corrupt, "the encrypted backup is corrupt: %v", err).WithHint("this file cannot be restored: use another backup")
}

// faultReader converts the errors of a reader, except io.EOF.
type faultReader struct {
	r io.Reader
	io.Closer
	convert func(error) error
}

// Read implements io.Reader.
func (f faultReader) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	if err != nil && err != io.EOF {
		err = f.convert(err)
	}
	return n, err
}
