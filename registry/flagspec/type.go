package flagspec

import (
	"math"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
)

// The names of the two types that OpenFeature has for numbers.
const (
	TypeInteger = "integer"
	TypeFloat   = "float"
)

// TypeName returns the OpenFeature type of a valid flag: boolean, string, integer, float or object.
// A flag is of type float if any of its variants has a fraction.
func TypeName(def *pb.Flag) string {
	if t := flags.TypeOf(def.GetVariants()[def.GetDefaultVariant()]); t != flags.Number {
		return string(t)
	}
	for _, v := range def.GetVariants() {
		if n := v.GetNumberValue(); n != math.Trunc(n) {
			return TypeFloat
		}
	}
	return TypeInteger
}
