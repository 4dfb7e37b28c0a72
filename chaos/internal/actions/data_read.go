package actions

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"codeberg.org/miekg/dns"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/operator"
)

// errNotFound is the response 404 of an HTTP API.
var errNotFound = errors.New("not found")

// reader reads an item through one API, and returns a text whose digits are the value.
type reader struct {
	api  string
	read func(context.Context) (string, error)
}

var digits = regexp.MustCompile(`\d+`)

func (d *dataDriver) Fetch(region string, item operator.Item, everyAPI bool) (all []operator.Fetched) {
	ctx, cancel := context.WithTimeout(d.ctx, d.patience)
	defer cancel()
	if item.Kind == operator.KindSetting {
		setting, err := d.sites[region].readSetting(ctx)
		return []operator.Fetched{{API: "gRPC", Value: setting, Err: err}}
	}
	readers := d.sites[region].readers(item)
	if !everyAPI {
		readers = readers[:1]
	}
	for _, r := range readers {
		text, err := r.read(ctx)
		if err != nil && (errors.Is(err, errNotFound) || fault.Is(status.FromGRPC(err), fault.NotFound)) {
			text, err = "", nil
		}
		if number := digits.FindString(text); number != "" {
			text = number
		}
		all = append(all, operator.Fetched{API: r.api, Value: text, Err: err, Linearizable: item.Kind == operator.KindKey})
	}
	return all
}

func (s *site) readers(item operator.Item) []reader {
	switch item.Kind {
	case operator.KindKey:
		return s.keyReaders(item.Name)
	case operator.KindSecret, operator.KindSecretVersion:
		return s.secretReaders(item.Name)
	case operator.KindInstance:
		return s.instanceReaders(item.Name)
	case operator.KindVaultPolicy:
		return []reader{s.overHTTP("Vault", "/v1/sys/policies/acl/"+item.Name, "data.policy")}
	case operator.KindCiphertext:
		return []reader{decoded(reader{"Vault", func(ctx context.Context) (string, error) {
			body, err := s.request(ctx, "vault", http.MethodPost, "/v1/transit/decrypt/"+operator.Updated, `{"ciphertext": "`+item.Name+`"}`)
			if err != nil {
				return "", err
			}
			return field(body, "data.plaintext")
		}})}
	default:
		return s.documentReaders(item)
	}
}

func (s *site) documentReaders(item operator.Item) []reader {
	path := "resource." + item.Kind + "." + item.Path()
	all := []reader{
		overGRPC(path, func(ctx context.Context) (proto.Message, error) {
			return pb.NewResourceServiceClient(s.native).GetResource(ctx, &pb.GetResourceRequest{Kind: item.Kind, Name: item.Name})
		}),
		s.overHTTP("HTTP", "/api/v1/resources/"+item.Kind+"/"+item.Name, path),
	}
	if item.Kind == operator.KindConfig {
		return []reader{decoded(all[0]), decoded(all[1])}
	}
	return all
}

func (s *site) keyReaders(key string) []reader {
	return []reader{
		decoded(overGRPC("kv.value", func(ctx context.Context) (proto.Message, error) {
			return pb.NewKVServiceClient(s.native).GetKey(ctx, &pb.GetKeyRequest{Key: []byte(key), Read: linearizable()})
		})),
		decoded(s.overHTTP("HTTP", "/api/v1/kv/key?key="+url.QueryEscape(base64.StdEncoding.EncodeToString([]byte(key))), "kv.value")),
		decoded(s.overHTTP("Consul", "/v1/kv/"+key+"?consistent", "0.Value")),
		{"etcd", func(ctx context.Context) (string, error) {
			got, err := etcdserverpb.NewKVClient(s.etcd).Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(key)})
			if err != nil || len(got.GetKvs()) == 0 {
				return "", err
			}
			return string(got.GetKvs()[0].GetValue()), nil
		}},
	}
}

// secretReaders takes a name that may end with the query for a version.
func (s *site) secretReaders(name string) []reader {
	return []reader{
		overGRPC("value.fields.value", func(ctx context.Context) (proto.Message, error) {
			secret, number, _ := strings.Cut(name, "?version=")
			version, _ := strconv.ParseUint(number, 10, 64) // 0 is the current one
			return pb.NewSecretServiceClient(s.native).RevealSecret(ctx, &pb.RevealSecretRequest{Name: secret, Version: version})
		}),
		s.overHTTP("HTTP", "/api/v1/secrets/"+name, "value.fields.value"),
		s.overHTTP("Vault", "/v1/secret/data/"+name, "data.data.value"),
	}
}

// instanceReaders reads the port of the only instance, which is in the first region.
func (s *site) instanceReaders(service string) []reader {
	return []reader{
		overGRPC("endpoints.0.port", func(ctx context.Context) (proto.Message, error) {
			return pb.NewRegistryServiceClient(s.native).Lookup(ctx, &pb.LookupRequest{Service: service})
		}),
		s.overHTTP("HTTP", "/api/v1/lookup/"+service, "endpoints.0.port"),
		s.overHTTP("Consul", "/v1/catalog/service/"+service+"?dc=eu", "0.ServicePort"),
		{"DNS", func(ctx context.Context) (string, error) {
			got, err := dns.Exchange(ctx, dns.NewMsg(service+".service.sc.internal.", dns.TypeSRV), "udp", s.Listen[0]["dns"])
			if err != nil {
				return "", err
			}
			for _, answer := range got.Answer {
				if srv, ok := answer.(*dns.SRV); ok {
					return fmt.Sprint(srv.Port), nil
				}
			}
			return "", fmt.Errorf("the response has no SRV record: %v", got)
		}},
	}
}

func (s *site) readSetting(ctx context.Context) (string, error) {
	got, err := pb.NewResourceServiceClient(s.native).GetResource(ctx, &pb.GetResourceRequest{Kind: "namespace", Name: "default"})
	if n := got.GetResource().GetNamespace(); err != nil || n.GetSurvive() == pb.Survive_SURVIVE_REGION {
		return operator.Setting("", n.GetRegions(), n.GetWitness()), err
	}
	placed, err := s.API().ListPlacements(ctx, &pb.ListPlacementsRequest{})
	if err != nil || len(placed.GetPlacements()) != 1 {
		return fmt.Sprint(placed.GetPlacements()), err
	}
	return operator.Setting(placed.GetPlacements()[0].GetHome(), nil, ""), nil
}

func overGRPC(path string, call func(context.Context) (proto.Message, error)) reader {
	return reader{"gRPC", func(ctx context.Context) (string, error) {
		response, err := call(ctx)
		if err != nil {
			return "", err
		}
		body, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
		if err != nil {
			return "", err
		}
		return field(body, path)
	}}
}

func (s *site) overHTTP(api, target, path string) reader {
	listener := "http"
	if api == "Vault" {
		listener = "vault"
	}
	return reader{api, func(ctx context.Context) (string, error) {
		body, err := s.request(ctx, listener, http.MethodGet, target, "")
		if err != nil {
			return "", err
		}
		return field(body, path)
	}}
}

// decoded wraps the reader of a field that is in base64.
func decoded(r reader) reader {
	return reader{r.api, func(ctx context.Context) (string, error) {
		text, err := r.read(ctx)
		if err != nil {
			return "", err
		}
		value, err := base64.StdEncoding.DecodeString(text)
		return string(value), err
	}}
}

// request calls one of the server's HTTP listeners, and returns the body of a successful response.
func (s *site) request(ctx context.Context, listener, method, target, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.Listen[0][listener]+target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if listener == "vault" {
		request.Header.Set("X-Vault-Token", s.token)
	}
	response, err := s.web.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%w: %s", errNotFound, text)
	case response.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}

// field returns the value at a dotted path of a JSON text.
func field(body []byte, path string) (string, error) {
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return "", err
	}
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		list, _ := value.([]any)
		value = object[name]
		if n, err := strconv.Atoi(name); err == nil && n < len(list) {
			value = list[n]
		}
		if value == nil {
			return "", fmt.Errorf("the response has no field %s: %s", path, body)
		}
	}
	if number, ok := value.(float64); ok { // Sprint would give a large one an exponent
		return strconv.FormatFloat(number, 'f', -1, 64), nil
	}
	return fmt.Sprint(value), nil
}
