package memory

// LimitFor returns by how much a limit must rise to make room for more counted bytes.
func LimitFor(counted int64) int64 { return withHeadroom(counted*PriceError) * 100 / ResumePercent }
