//! Which service handles each operation. One that is missing here does not compile.

use std::sync::Arc;

use ipfs_kit_actors::api::{Failure, Input, Io};
use ipfs_kit_actors::service::{Service, ServiceRef};
use ipfs_kit_actors::supervision::AskError;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Handles, Opens, Operation, Streamed};
use ipfs_kit_handlers::refusals::{busy, not_leader};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Operations;

type Response<O> = Result<<O as Operation>::Response, Failure>;

/// A handler that belongs to no service.
fn inline<O: Operation>(
    ctx: &Context,
    request: O::Request,
    caller: Caller,
) -> impl Future<Output = Response<O>> + Send
where
    Context: Handles<O, Caller>,
{
    ctx.handle(request, caller)
}

/// On the caller's thread, also while the actor is down: reads, and edits of files, which have a queue of their own.
async fn direct<O: Operation>(
    owner: &ServiceRef<impl Service + Handles<O, Caller>>,
    request: O::Request,
    caller: Caller,
) -> Response<O> {
    owner.current().handle(request, caller).await
}

/// Through the actor's mailbox.
async fn queued<O: Operation>(
    owner: &ServiceRef<impl Service + Handles<O, Caller>>,
    request: O::Request,
    caller: Caller,
) -> Response<O> {
    let asked =
        owner.ask(move |service| Box::pin(async move { service.handle(request, caller).await }));
    asked.await.map_err(|error| unanswered(&error, O::INFO.audience, caller))?
}

fn unanswered(error: &AskError, audience: ops::Audience, caller: Caller) -> Failure {
    let may_repeat = match error {
        AskError::Unavailable { .. } => true,
        // A user's own change would be refused as a duplicate if it had been committed.
        AskError::Interrupted { .. } => audience == ops::Audience::Internal,
        AskError::Overloaded { .. } | AskError::Timeout { .. } => false,
    };
    if caller.is_elsewhere && may_repeat {
        // That member then asks again, as after a lost connection.
        not_leader()
    } else if error.may_have_run() {
        failure(Code::Timeout, format!("{error}, and the change may have been applied"))
            .hint("check before repeating it; `actors` shows the cause")
    } else {
        busy(error)
    }
}

macro_rules! unary {
    ($($owner:ident, $how:ident: $($op:ident)*;)*) => {$($(
        impl Handles<ops::$op, Caller> for Operations {
            fn handle(
                &self,
                request: <ops::$op as Operation>::Request,
                caller: Caller,
            ) -> impl Future<Output = Response<ops::$op>> + Send {
                $how::<ops::$op>(&self.$owner, request, caller)
            }
        }
    )*)*};
}

unary! {
    alerts, direct: AlertsHistory AlertsLs AlertsTest EventsLs;
    alerts, queued: AlertsReport AlertsSilence;
    announcer, direct: PinAnnounced PinRecheck;
    ctx, inline: BitswapStat BitswapWantlist BlockRm BlockStat CacheEvict CacheLs CacheMove CacheStats
        CacheWarm ClaimLs ClusterConfig ClusterConfigHistory ClusterConfigRollback ClusterConfigSet
        ClusterDescribe ClusterLimits ClusterLimitsSet ClusterPrograms ClusterRebalancePlan
        ClusterRebalanceStart ClusterRebalanceStatus ClusterRebalanceStop ClusterTime ClusterTimeConfirm
        ContentLs ContentStat DagStat DenyAdd DenyImport DenyLocalLs DenyLocalRm DenyLs DenyRm DenyStage
        Health Id IndexDescribe IndexFind IndexFlush
        IndexPageOf IndexPublish IndexRebuild IndexShard IndexShow IndexStatsShow IndexVerify
        LayoutBegin LayoutOffer LayoutRecover LayoutUpdate LeaderShow
        LeaderTransfer NodeClock NodeDisks NodeCordon NodeDrain NodeForecast NodeJoin NodeKnown NodeLeave NodeLs
        NodeMoving NodeProbe NodeReach NodeReceipt NodeRm NodeRole NodeShow NodeUnassigned NodeUncordon
        NodeHost NodeRetire PinAdd PinAdopt
        PinAssigned PinCheck PinClaims PinExplain PinFetching PinHurry PinKnown PinLs PinMeasure PinProgress
        PinPush PinRecover PinRm PinSet PinSizes
        PinStatus PinStored PinUpdate PinWait PinsAdd PinsStatus PubsubLs PubsubPeers PubsubPub
        RaftLog RaftPeersShow RaftSnapshotTake RoleAdvised RoleShow RolesDecided RolesPlanned RoutingClosest
        RoutingFindPeer RoutingFindProviders RoutingProvide StoreGc StoreLease StoreLs StoreStat SwarmConnect
        SwarmDisconnect SwarmPeers SwarmPing TaskCancel TaskChanges TaskCheck TaskExplain TaskForecast
        TaskItems TaskKinds TaskLogs TaskLs TaskRetry TaskRun TaskShow TaskSpecShow TaskWait TasksSubmit
        TokenCreate TokenLs TokenRevoke Whoami;
    files, direct: FilesChcid FilesChmod FilesCp FilesFlush FilesHeadShow FilesHistory FilesLs FilesMkdir
        FilesMv FilesPrivate FilesRm FilesStat FilesTouch;
    files, queued: FilesCommit FilesPush FilesRelease FilesReset FilesStage FilesTurn;
    follows, direct: PinFollowResolve PinFollows;
    follows, queued: PinFollow PinFollowImport PinFollowStart PinUnfollow;
    joining, direct: PinLocalLs PinLocalRm;
    layouts, direct: LayoutLocate PinDamage;
    layouts, queued: LayoutBuild;
    monitor, direct: Actors ClusterOverview Metrics OverviewOfMaster OverviewReadings PinSummarize Status;
    names, direct: KeyLs NameLocalLs NameLookup NameLs NameRenewed NameResolve NameShow SiteGateway SiteLs;
    names, queued: KeyExport KeyGen KeyImport KeyRename KeyRm NameImport NameLocalRm NamePublish NameRm
        SiteKeyExport SiteKeyImport SitePublish SiteRm SiteRollback;
    remotes, direct: RemoteKeyHeld RemoteLocate RemoteLs RemoteOffer RemoteOrigins RemoteRange RemoteRead
        RemoteStatus ServiceAdd ServiceLs ServicePinAdd ServicePinLs ServicePinRm ServicePinShow ServiceRm;
    remotes, queued: PinArchive PinRestore RemoteAdd RemoteBackup RemoteCheck RemoteForget RemoteProbe
        RemoteKeyLs RemoteKeyReencrypt RemoteKeyRotate
        RemoteReads RemoteReconcile RemoteRm RemoteSet RemoteSuspect RemoteVerify;
    users, direct: ApiTokenLs AuditLs PrivateDefault PrivateEnable ShareCreate ShareLs UserLs;
    users, queued: ApiTokenCreate ApiTokenRevoke ApiTokenStore PrivateDefaultSet ShareRm ShareStore UserAdd
        UserQuota UserRm;
}

macro_rules! streamed {
    ($($owner:ident.$get:ident(): $($op:ident)*;)*) => {$($(
        impl Opens<ops::$op, Io, Caller> for Operations {
            fn open(
                self: Arc<Self>,
                input: Input<ops::$op>,
                caller: Caller,
            ) -> impl Future<Output = Result<<ops::$op as Streamed<Io>>::Output, Failure>> + Send {
                Opens::<ops::$op, Io, Caller>::open(self.$owner.$get(), input, caller)
            }
        }
    )*)*};
}

streamed! {
    alerts.current(): EventsFollow;
    ctx.clone(): Add BlockGet BlockPut Cat ClusterBackup ContentLs DagExport DagGet DagImport DagPut Get
        IndexExport PubsubSub Refs StoreVerify;
    files.current(): FilesLs FilesRead FilesWrite;
}
