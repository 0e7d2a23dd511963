package namespace

// Step is a former name.
//
// Deprecated: Use [DeferredOp].
type Step = DeferredOp

// Scene is a former name.
//
// Deprecated: Use [LocalView].
type Scene = LocalView

// Held is a former name.
//
// Deprecated: Use [GrantedLock].
type Held = GrantedLock

// Fate is a former name.
//
// Deprecated: Use [OpStatus].
type Fate = OpStatus

// MaxEpitaphs is a former name.
//
// Deprecated: Use [MaxSavedEpochs].
const MaxEpitaphs = MaxSavedEpochs
