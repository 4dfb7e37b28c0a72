package resources

import (
	"bytes"
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"

	pb "supercluster/api/gen/supercluster/v1"
)

// callsStringFunctions reports whether the format of a logger has CEL's string functions, which
// Envoy has since 1.40. Without them a client could forge fields, so the logger is left out.
func callsStringFunctions(logger *accesslogv3.AccessLog) bool {
	config := logger.GetTypedConfig().GetValue()
	return bytes.Contains(config, []byte(").replace('")) || bytes.Contains(config, []byte(").split('"))
}

func needsStringFunctions(log *pb.AccessLog) bool {
	loggers, _ := accessLog{AccessLog: log}.loggers() // one that cannot be built needs nothing
	return slices.ContainsFunc(loggers, callsStringFunctions)
}

// networkFilter translates a network filter in place, and returns the features that it left out.
func (d Dialect) networkFilter(f *listenerv3.Filter) (missing Features, err error) {
	if d.Minor == 0 {
		return 0, nil
	}
	config, err := f.GetTypedConfig().UnmarshalNew()
	loggers := new([]*accesslogv3.AccessLog)
	switch m := config.(type) {
	case *hcmv3.HttpConnectionManager:
		loggers, err = &m.AccessLog, d.manager(m)
	case *tcpv3.TcpProxy:
		loggers = &m.AccessLog
	}
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(*loggers, callsStringFunctions) {
		*loggers, missing = slices.DeleteFunc(*loggers, callsStringFunctions), FeatureLogText
	}
	packed, err := pack(config)
	f.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: packed}
	return missing, err
}
