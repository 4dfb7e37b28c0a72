package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"supercluster/internal/fault"
)

const (
	// partSize is the size of the parts of an upload, two of which are in memory. A smaller file goes in one request.
	partSize     = 8 << 20
	defaultStall = 30 * time.Second
	attempts     = 3 // of each request
)

// bucket is storage below a prefix of an S3 bucket.
type bucket struct {
	client       *minio.Client
	transport    *http.Transport
	name, prefix string
	stall        time.Duration
}

func openBucket(target string, access Access) (*bucket, error) {
	name, prefix, _ := strings.Cut(strings.TrimPrefix(target, "s3://"), "/")
	if s3utils.CheckValidBucketNameStrict(name) != nil {
		return nil, fault.New(fault.Invalid, "the bucket's name is not valid").WithHint("write s3://BUCKET/PREFIX")
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	c, err := access.account()
	if err != nil {
		return nil, err
	}
	b := &bucket{name: name, prefix: prefix, stall: cmp.Or(access.Stall, defaultStall)}
	b.transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: b.dial, DisableCompression: true}
	b.client, err = minio.New(c.endpoint.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.key, c.secret, c.token),
		Secure: c.endpoint.Scheme == "https", Region: c.region, Transport: b.transport, MaxRetries: attempts,
	})
	if err != nil {
		return nil, fault.New(fault.Invalid, "the S3 endpoint cannot be used: %v", err)
	}
	return b, nil
}

func (b *bucket) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: b.stall}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return stallConn{conn, b.stall}, nil
}

// stallConn fails when no byte moves in either direction for a time. A limit on the whole request would have to depend on its size.
type stallConn struct {
	net.Conn
	limit time.Duration
}

// Read implements net.Conn.
func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Read does
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Write does
	return c.Conn.Write(p)
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader) error {
	front, err := io.ReadAll(io.LimitReader(r, partSize))
	if err != nil {
		return err
	}
	body, size := io.Reader(bytes.NewReader(front)), int64(len(front))
	if size == partSize {
		body, size = io.MultiReader(body, r), -1
	}
	_, err = b.client.PutObject(ctx, b.name, b.prefix+name, body, size, minio.PutObjectOptions{PartSize: partSize, SendContentMd5: true})
	return b.fault("writing", err)
}

func (b *bucket) get(ctx context.Context, name string) (io.ReadCloser, error) {
	r, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.fault("reading", err)
	}
	return faultReader{r, r, func(err error) error { return b.fault("reading", err) }}, nil
}

// rename copies within the bucket, which S3 allows up to 5 GiB.
func (b *bucket) rename(ctx context.Context, from, to string) error {
	_, err := b.client.CopyObject(ctx, minio.CopyDestOptions{Bucket: b.name, Object: b.prefix + to}, minio.CopySrcOptions{Bucket: b.name, Object: b.prefix + from})
	if err != nil {
		return b.fault("copying", err)
	}
	_ = b.remove(ctx, from) // the backup is stored; Sweep tries again and reports a failure
	return nil
}

func (b *bucket) remove(ctx context.Context, name string) error {
	return b.fault("deleting", b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

func (b *bucket) list(ctx context.Context, fn func(name string, size int64) error) error {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return b.fault("listing", o.Err)
		}
		if err := fn(strings.TrimPrefix(o.Key, b.prefix), o.Size); err != nil {
			return err
		}
	}
	return b.fault("listing", ctx.Err()) // minio-go ends a canceled listing as if it were complete
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

// fault converts an error without wrapping it: a connection that ends early must not look like a file that does.
func (b *bucket) fault(doing string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	where := "bucket " + b.name + " at " + b.client.EndpointURL().Host
	switch answer := minio.ToErrorResponse(err); {
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		return fault.New(fault.Denied, "%s denies %s: %s", where, doing, answer.Code).
			WithHint("check the credentials and the clock; a schedule must be allowed to list, get, put and delete objects")
	case answer.Code == minio.NoSuchBucket:
		return fault.New(fault.NotFound, "there is no %s", where).WithHint("create it first")
	case answer.StatusCode == http.StatusNotFound:
		return fault.New(fault.NotFound, "%s has lost an object", where).WithHint("check its lifecycle rules, and who else deletes there")
	case errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Unavailable, "%s is too slow in %s", where, doing).WithHint("check the S3 server and the network, then try again")
	default:
		return fault.New(fault.Unavailable, "%s failed in %s: %v", where, doing, err).WithHint("check the S3 server and the network, then try again")
	}
}
