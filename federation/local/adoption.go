package local

// AdopterChannel marks the keys of AdoptionStep.adopted that are channels of the new home. Their
// values are the positions at which those channels contained all adopted records.
const AdopterChannel uint32 = 1 << 31
