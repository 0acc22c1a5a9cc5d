//! Operations on tasks.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// cancel a task and stop its jobs
                TaskCancel = "task.cancel" [Everyone, Cluster, Leader] Tasks:
                    TaskRequest => TaskInfo, TASK;
                /// validate a task and show who could run it, without storing or submitting it
                TaskCheck = "task.check" [Everyone, Cluster, Local] Read:
                    TaskSpec => Explanation, SPEC;
                /// wait for task changes and return the changed tasks
                TaskChanges = "task.events" [Everyone, Cluster, Master] Read:
                    TaskEventsRequest => TaskEvents, "{}";
                /// explain why a task is waiting, or where it was scheduled and why
                TaskExplain = "task.explain" [Everyone, Cluster, Leader] Read:
                    TaskRequest => Explanation, TASK;
                /// show who could run a task whose fan-out is already expanded
                TaskForecast = "task.forecast" [Everyone, Cluster, Leader, Internal] Read:
                    TaskSpec => Explanation, SPEC;
                /// list a task's items and their results (paginated)
                TaskItems = "task.items" [Everyone, Cluster, Master] Read:
                    TaskItemsRequest => ItemPage, TASK;
                /// list the task kinds and who can run them
                TaskKinds = "task.kinds" [Everyone, Cluster, Leader] Read:
                    Nothing => KindList, "{}";
                /// read a task's log, one chunk at a time
                TaskLogs = "task.logs" [Everyone, Cluster, Master] Read:
                    TaskLogsRequest => LogPart, TASK;
                /// list tasks (paginated)
                TaskLs = "task.ls" [Everyone, Cluster, Master] Read:
                    TaskLsRequest => TaskPage, r#"{"state":"failed"}"#;
                /// requeue the unsuccessful items of a finished task
                TaskRetry = "task.retry" [Everyone, Cluster, Leader] Tasks:
                    TaskRequest => TaskInfo, TASK;
                /// submit a task
                TaskRun = "task.run" [Everyone, Cluster, Local] Tasks:
                    TaskSpec => TaskSubmitted, SPEC;
                /// show one task
                TaskShow = "task.show" [Everyone, Cluster, Master] Read:
                    TaskRequest => TaskInfo, TASK;
                /// show a task's specification
                TaskSpecShow = "task.spec" [Everyone, Cluster, Master] Read:
                    TaskRequest => TaskSpec, TASK;
                /// wait for a task to change or finish
                TaskWait = "task.wait" [Everyone, Cluster, Leader] Read:
                    TaskWaitRequest => TaskInfo, r#"{"id":1,"within_ms":1000}"#;
                /// submit many tasks atomically
                TasksSubmit = "tasks.submit" [Everyone, Cluster, Leader] Tasks:
                    TasksSubmitRequest => TaskSubmitted, r#"{"tasks":[{"run":{"kind":"noop"}}]}"#;
            }
            streamed {}
        }
    };
}

pub(super) use rows;
