package gateway

func residencyRules() []Rule { return nil }
