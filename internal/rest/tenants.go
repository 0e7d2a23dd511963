package rest

func tenantRoutes() []Route { return nil }
