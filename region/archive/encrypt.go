package archive

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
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
	}
	if len(keys) == 0 {
		return nil, errNoAgeKey
	}
	plain, err := age.Decrypt(in, keys...)
	if err != nil {
		return nil, headerFault(err, keys)
	}
	return faultReader{plain, file, decryptFault}, nil
}

// DecryptSection is Decrypt with random access.
func DecryptSection(file *io.SectionReader, keys []age.Identity) (*io.SectionReader, error) {
	front := make([]byte, len(ageMagic))
	if _, err := file.ReadAt(front, 0); err != nil || string(front) != ageMagic {
		return file, nil // the reader of the content reports the error
	}
	plain, size, err := age.DecryptReaderAt(file, file.Size(), keys...)
	if err != nil {
		return nil, headerFault(err, keys)
	}
	return io.NewSectionReader(readerAtFunc(func(p []byte, offset int64) (int, error) {
		n, err := plain.ReadAt(p, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			err = decryptFault(err)
		}
		return n, err
	}), 0, size), nil
}

var errNoAgeKey = fault.New(fault.Invalid, "the backup is encrypted").
	WithHint("use --age-key to specify a file that contains a recipient's private key")

// headerFault is decryptFault for the start of a file.
func headerFault(err error, keys []age.Identity) error {
	isAgeKey := func(key age.Identity) bool {
		_, ofRegion := key.(*regionIdentity)
		return !ofRegion
	}
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other && !slices.ContainsFunc(keys, isAgeKey) {
		return errNoAgeKey
	}
	return decryptFault(err)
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
