//! Operations on the parts of spread and erasure-coded pins. Users ask for these with the options of a pin.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// begin an import whose blocks go straight into parts
                LayoutBegin = "layout.begin" [Members, Cluster, Leader, Internal] @ Layouts:
                    LayoutBeginRequest => LayoutPlan, r#"{"id":1,"code":"4+2","ttl_ms":1}"#;
                /// make a member cut a pinned DAG into parts, and show how far it is
                LayoutBuild = "layout.build" [Masters, Cluster, Any, Internal] @ Layouts:
                    LayoutBuildRequest => LayoutBuilt, r#"{"plan":{"id":1,"scheme":{"code":"spread","replicas":[1,1],"constraint":{}},"part_bytes_max":1},"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"}"#;
                /// find blocks in parts
                LayoutLocate = "layout.locate" [Everyone, Cluster, AnyMaster, Internal] Read @ Layouts:
                    PartLocateRequest => PartLocations, r#"{"cids":[]}"#;
                /// offer the parts that a member has from before a restore
                LayoutOffer = "layout.offer" [Members, Cluster, Leader, Internal] @ Layouts:
                    PartOfferRequest => PartsOffered, r#"{"parts":[]}"#;
                /// recover a layout from its manifest
                LayoutRecover = "layout.recover" [Members, Cluster, Leader, Internal] @ Layouts:
                    LayoutRecoverRequest => Nothing, r#"{"id":1,"manifest":{"root":"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e","size":{"block_bytes":0,"content_bytes_min":0,"content_bytes_max":0,"kind":"file"},"code":"spread","replicas":1,"part_bytes_max":1,"groups":[]}}"#;
                /// add parts to a layout, renew it or complete it
                LayoutUpdate = "layout.update" [Members, Cluster, Leader, Internal] @ Layouts:
                    LayoutStepRequest => LayoutStepped, r#"{"id":1,"step":{"renew":0}}"#;
            }
            streamed {}
        }
    };
}
pub(super) use rows;
