package httpfilters

import (
	"math"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/fault/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/xds/ir"
)

// faultOf returns the filter that delays or fails requests.
func faultOf(p ir.Policies) (proto.Message, error) {
	f := p.Fault
	if f == nil {
		return nil, nil
	}
	out := &faultv3.HTTPFault{}
	if f.GetDelay().AsDuration() > 0 {
		out.Delay = &commonv3.FaultDelay{
			FaultDelaySecifier: &commonv3.FaultDelay_FixedDelay{FixedDelay: f.GetDelay()}, Percentage: Percentage(f.Percent),
		}
	}
	if f.GetStatus() != 0 {
		out.Abort = &faultv3.FaultAbort{ErrorType: &faultv3.FaultAbort_HttpStatus{HttpStatus: f.GetStatus()}, Percentage: Percentage(f.Percent)}
	}
	return out, nil
}

// Percentage returns a part of the requests, to a ten-thousandth of a percent; nil is all.
func Percentage(percent *float64) *typev3.FractionalPercent {
	part := 100.0
	if percent != nil {
		part = *percent
	}
	return &typev3.FractionalPercent{Numerator: uint32(math.Round(part * 1e4)), Denominator: typev3.FractionalPercent_MILLION}
}
